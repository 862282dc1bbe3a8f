import sluice.client.Client;

class Consumer {
    public static void main(String[] args) {
        var client = new Client(System.getenv("SLUICE_NODES"));
        Runtime.getRuntime().addShutdownHook(new Thread(client::close));
        client.consume("orders", event -> System.out.println(event.kind() + " " + event.id()));
    }
}
