package sluice.client;

import static sluice.client.Fallback.unlessForgotten;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/** Calls that name a goal instead of a step, so that a shop stores nothing between its requests. */
final class Goals {
    /** After this time, a cluster that has lacked a request may have been upgraded. */
    private static final long FALLBACK_MS = 60_000;
    /** Only the fallback has space for a longer name. */
    private static final int CART_BYTES_MAX = 122;
    /** The numbers under which an earlier return is found, even if its blocked ids are forgotten. */
    private static final int SEARCHED_ATTEMPTS = 8;

    private final Client client;
    private final AtomicLong lastUs = new AtomicLong();
    private volatile long fallbackUntilMs = Long.MIN_VALUE;

    Goals(Client client) {
        this.client = client;
    }

    Answer holdCart(Cart cart, CartOptions options) {
        var fields = options.terms.copy();
        if (options.ticket != null && !options.ticket.isEmpty() && !cart.units().isEmpty()) {
            fields.put("ticket", options.ticket);
        }
        // The fallback cannot obey these.
        if (!options.terms.values.isEmpty()) {
            return sendHold(cart, fields);
        }
        Supplier<Answer> loop = () -> Fallback.holdCart(client, cart, options);
        if (cart.name().getBytes(StandardCharsets.UTF_8).length > CART_BYTES_MAX) {
            return loop.get();
        }
        if (Clock.nowMs() < fallbackUntilMs) {
            var answer = loop.get();
            // If the upgrade has ended meanwhile, this may be the sale of an earlier cart.
            if (answer.status() != Status.CONFIRMED) {
                return answer;
            }
        }
        return orFallBack(() -> sendHold(cart, fields), loop);
    }

    Answer setStock(String product, long stock) {
        Supplier<Answer> loop = () -> Fallback.setStock(client, product, stock);
        if (Clock.nowMs() < fallbackUntilMs) {
            return loop.get();
        }
        return orFallBack(() -> setOrCreate(product, stock), loop);
    }

    /**
     * The id is {@code ORDER/KEY/1}, and this package never blocks it. The package of release eeea3107 does
     * so when it gives up, and goes on with {@code ORDER/KEY/2}.
     */
    Answer returnOnce(String order, String key, Fields options) {
        for (int attempt = firstAttempt(order, key, options); ; attempt++) {
            var fields = options.copy().put("order", order).put("id", order + "/" + key + "/" + attempt);
            Supplier<Answer> call = () -> client.call(Outcomes.RETURN_ONCE, fields).answer();
            // After its first day, an older node says `maybe_forgotten` about a blocked or a refused id.
            var answer = attempt < SEARCHED_ATTEMPTS ? unlessForgotten(call) : call.get();
            if (answer != null && answer.status() != Status.TOMBSTONE) {
                return answer;
            }
        }
    }

    private int firstAttempt(String order, String key, Fields options) {
        var sold = unlessForgotten(
            () -> read(Routes.SHOW_ORDER, order, options).recordIfAny(Order::new).orElse(null));
        if (sold != null && sold.items().stream().allMatch(item -> item.returned() == 0)) {
            return 1;
        }
        for (int attempt = 1; attempt <= SEARCHED_ATTEMPTS; attempt++) {
            String id = order + "/" + key + "/" + attempt;
            if (unlessForgotten(() -> read(Routes.SHOW_RESERVATION, id, options).status()) == Status.DONE) {
                return attempt;
            }
        }
        return 1;
    }

    /** Of the options, it uses only the timeout and the trace. */
    private Reply read(Route route, String id, Fields options) {
        var fields = options.copy();
        fields.values.clear();
        return client.call(route, fields.put("id", id));
    }

    private Answer orFallBack(Supplier<Answer> request, Supplier<Answer> fallback) {
        try {
            return request.get();
        } catch (Rejected error) {
            if (error.answer().status() != Status.NEEDS_UPGRADE) {
                throw error;
            }
        }
        fallbackUntilMs = Clock.nowMs() + FALLBACK_MS;
        return fallback.get();
    }

    private Answer sendHold(Cart cart, Fields fields) {
        if (fields.values.containsKey("revision")) {
            return cart.send(client, Routes.HOLD_CART, fields);
        }
        long sentUs = nowUs();
        for (int round = 0; round < Fallback.ROUNDS_MAX; round++) {
            var answer = cart.send(client, Routes.HOLD_CART, fields.put("sent_us", sentUs));
            if (answer.status() != Status.CHANGED || answer.sentUs() == null) {
                return answer;
            }
            if (answer.sentUs() > nowUs()) {
                // That time has not come yet, so it is from a clock that is ahead of this one.
                sentUs = answer.sentUs() + 1;
            } else if (answer.sentUs() > sentUs) {
                // A later call has won. With its time, this one is a repeat if it has the same cart.
                sentUs = answer.sentUs();
            } else {
                return answer;
            }
        }
        throw new Unavailable("other requests keep changing this cart", cart.firstId());
    }

    private Answer setOrCreate(String product, long stock) {
        var answer = sendStock(product, stock);
        if (answer.status() != Status.UNKNOWN_PRODUCT) {
            return answer;
        }
        client.putProduct(product, stock);
        return sendStock(product, stock);
    }

    private Answer sendStock(String product, long stock) {
        // After a timeout, a named id is sent again. The answer to its resolve lacks the stock.
        var fields = new Fields().put("id", "stock/" + client.newId());
        return client.call(Routes.SET_STOCK, fields.put("product", product).put("stock", stock)).answer();
    }

    private long nowUs() {
        long clockUs = ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
        return lastUs.updateAndGet(last -> Math.max(clockUs, last + 1));
    }
}
