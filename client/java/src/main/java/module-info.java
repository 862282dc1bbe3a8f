/** The client of Sluice. Start with {@link sluice.client.Client}. */
module sluice.client {
    exports sluice.client;
    exports sluice.client.testing;
}
