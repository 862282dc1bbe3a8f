import sluice.shop.*;

class Consumer {
    public static void main(String[] args) {
        var shop = new Shop(System.getenv("SLUICE_NODES"));
        Runtime.getRuntime().addShutdownHook(new Thread(shop::close));
        shop.consume("orders", event -> {
            if (event instanceof ItemSold item) {
                System.out.println("sold " + item.order());
            } else if (event instanceof CustomerForgotten customer) {
                System.out.println("erase " + customer.user());
            }
        });
    }
}
