/** The client of Sluice. Start with {@link sluice.client.Client}. */
module sluice.client {
    requires java.net.http;

    exports sluice.client;
}
