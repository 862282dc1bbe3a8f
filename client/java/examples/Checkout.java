import sluice.client.Client;

class Checkout {
    public static void main(String[] args) {
        try (var client = new Client(System.getenv("SLUICE_NODES"))) {
            var hold = client.reserve("SNK-AIR-42", "ada", 1);
            if (hold.ok()) {
                // Take the payment here. If it fails, call client.cancel(hold.id()).
                System.out.println(client.confirm(hold.id()).status());
            } else {
                System.out.println("sorry: " + hold.status());
            }
        }
    }
}
