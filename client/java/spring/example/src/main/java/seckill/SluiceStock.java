package seckill;

import java.util.List;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;
import sluice.client.Item;
import sluice.shop.Held;
import sluice.shop.Shop;
import sluice.shop.Sold;

/** `sluice relay --rocketmq` sends the message of each sale, whatever happens to this process. */
@Component
@Profile("!redis")
record SluiceStock(Shop shop) implements Stock {
    @Override
    public boolean sell(String sku, String user) {
        if (!(shop.hold(sku + "/" + user, user, List.of(new Item(sku, 1))) instanceof Held held)) {
            return false;
        }
        return shop.settle(held.reference(), "on-delivery") instanceof Sold sold && !sold.repeated();
    }
}
