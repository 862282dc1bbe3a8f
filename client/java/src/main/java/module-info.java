/** The client of Sluice. Start with {@link sluice.shop.Shop}. */
module sluice.client {
    exports sluice.client;
    exports sluice.client.testing;
    exports sluice.shop;
}
