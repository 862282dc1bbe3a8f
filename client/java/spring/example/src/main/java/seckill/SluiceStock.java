package seckill;

import java.util.List;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;
import sluice.client.Client;
import sluice.client.Item;

/** One call sells the unit. `sluice relay --rocketmq` sends the message, whatever happens to this process. */
@Component
@Profile("!redis")
record SluiceStock(Client sluice) implements Stock {
    @Override
    public boolean sell(String sku, String user) {
        return sluice.basket(user, List.of(new Item(sku, 1)), options -> options.confirm(true)).ok();
    }
}
