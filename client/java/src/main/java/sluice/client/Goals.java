package sluice.client;

import java.util.function.Supplier;
import sluice.client.SluiceException.Rejected;

/** Calls that name a goal instead of a step, so that a shop stores nothing between its requests. */
record Goals(Client client) {
    /** The numbers under which an earlier return is found, even if its blocked ids are forgotten. */
    private static final int SEARCHED_ATTEMPTS = 8;

    Answer setStock(String product, long stock) {
        var answer = sendStock(product, stock);
        if (answer.status() != Status.UNKNOWN_PRODUCT) {
            return answer;
        }
        client.putProduct(product, stock);
        return sendStock(product, stock);
    }

    /**
     * The id is {@code ORDER/KEY/1}. The ledger may have a tombstone of an earlier release under it, whose
     * package has gone on with {@code ORDER/KEY/2}.
     */
    Answer returnOnce(String order, String key, Fields options) {
        for (int attempt = firstAttempt(order, key, options); ; attempt++) {
            var fields = options.copy().put("order", order).put("id", order + "/" + key + "/" + attempt);
            var answer = client.call(Routes.RETURN_UNITS, fields).answer();
            if (answer.status() != Status.TOMBSTONE) {
                return answer;
            }
        }
    }

    private Answer sendStock(String product, long stock) {
        var fields = new Fields().put("product", product).put("stock", stock);
        return client.call(Routes.SET_STOCK, fields).answer();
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

    private static <T> T unlessForgotten(Supplier<T> call) {
        try {
            return call.get();
        } catch (Rejected error) {
            if (error.answer().status() != Status.MAYBE_FORGOTTEN) {
                throw error;
            }
            return null;
        }
    }
}
