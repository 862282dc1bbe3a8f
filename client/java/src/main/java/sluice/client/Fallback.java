package sluice.client;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/**
 * Carts and {@code setStock} as several requests, for a cluster with a node of eeea3107 or earlier.
 *
 * <p>The holds of a cart have the ids {@code CART#1}, {@code CART#2} and so on. A number is passed only when
 * it can never have units again. So all callers meet at one hold, and the server orders them.
 */
final class Fallback {
    /** Another request was faster, or the hold has ended. */
    private static final Set<Status> OUTDATED = Set.of(Status.ID_CONFLICT, Status.CHANGED, Status.CONFIRMED,
        Status.CANCELLED, Status.EXPIRED, Status.TOMBSTONE, Status.REFUSED);
    /** Two tabs that want different items could otherwise overwrite each other for ever. */
    static final int ROUNDS_MAX = 100;
    /** The ended ids that one call passes. */
    private static final int NUMBERS_MAX = 10_000;
    /** An empty cart finds its hold after at most this many refusals in a row. */
    private static final int REFUSALS_MAX = 8;

    private final Client client;
    private final String user;
    private final String ticket;
    private final Duration timeout;
    private final Map<String, Long> wanted;

    private Fallback(Client client, Cart cart, CartOptions options) {
        this.client = client;
        this.user = cart.user();
        this.wanted = cart.units();
        this.ticket = options.ticket;
        this.timeout = Duration.ofMillis(options.terms.timeoutMs);
    }

    static Answer holdCart(Client client, Cart cart, CartOptions options) {
        var loop = new Fallback(client, cart, options);
        for (int step = 0; step < NUMBERS_MAX; step++) {
            var answer = loop.use(laterId(cart.firstId(), step));
            if (answer.isPresent()) {
                return answer.get();
            }
        }
        throw new Unavailable("this cart has too many ended holds: pass `last`", cart.firstId());
    }

    static Answer setStock(Client client, String product, long stock) {
        if (client.showProduct(product).isEmpty()) {
            client.putProduct(product, stock);
        }
        // Each change has the next free id. So of two callers who read the same stock, one changes it.
        for (int number = 1; ; number++) {
            var found = client.showProduct(product).orElse(null);
            if (found == null) {
                return Answer.builder().status(Status.UNKNOWN_PRODUCT).ok(false).id("").build();
            }
            long more = Math.max(stock - found.stock(), -found.free());
            if (more == 0) {
                boolean ok = found.stock() == stock;
                var status = ok ? Status.DONE : Status.INSUFFICIENT;
                return Answer.builder().status(status).ok(ok).id("").stock(found.stock()).build();
            }
            String id = "stock/" + Objects.toString(found.productNumber(), found.product()) + "/" + number;
            var answer = more > 0 ? client.restock(product, more, it -> it.id(id))
                : client.writeOff(product, -more, it -> it.id(id));
            if (isDecision(answer) && !answer.ok() && answer.status() != Status.INSUFFICIENT) {
                return answer;
            }
        }
    }

    /** Returns nothing if this id has ended. */
    private Optional<Answer> use(String id) {
        var items = wanted.entrySet().stream().map(it -> new Item(it.getKey(), it.getValue())).toList();
        long version = 1;
        boolean hasMoved = false;
        for (int round = 0; round < ROUNDS_MAX; round++) {
            Order order = orderOf(id);
            if (order == null) {
                var answer = begin(id, items);
                if (answer.isPresent()) {
                    return answer;
                }
                // A leader that crashes forgets its refusals, unless they were resolved.
                var status = unlessForgotten(() -> client.resolve(id, it -> it.timeout(timeout)).status());
                if (status == null || status == Status.TOMBSTONE || status == Status.REFUSED) {
                    return Optional.empty();
                }
            } else if (order.status() == Status.CONFIRMED) {
                var sold = answer(Status.CONFIRMED, id).version(order.version());
                boolean isReturned = order.items().stream().allMatch(it -> it.returned() == it.quantity());
                return isReturned ? Optional.empty() : Optional.of(sold.ok(isMetBy(order)).build());
            } else if (hasEnded(order)) {
                return Optional.empty();
            } else if (order.status() == Status.EXPIRED || items.isEmpty()) {
                // Otherwise a late confirm could sell it beside the next hold.
                client.cancel(id, it -> it.timeout(timeout));
            } else {
                if (!order.user().equals(user) && !hasMoved) {
                    var moved = client.moveHold(id, order.user(), user, it -> it.timeout(timeout));
                    hasMoved = moved.ok();
                    if (moved.ok() || !isDecision(moved)) {
                        continue;
                    }
                    // With fewer items, the account may be allowed to have the hold.
                    if (isMetBy(order)) {
                        return Optional.of(moved);
                    }
                } else if (isMetBy(order)) {
                    return Optional.of(held(id, order.version(), order.deadlineMs()));
                }
                version = Math.max(version, order.version()) + 1;
                var changed = client.change(id, order.user(), items, version,
                    it -> boundTicket().ifPresent(it.timeout(timeout)::ticket));
                if (isDecision(changed) && !changed.ok()) {
                    return Optional.of(changed);
                }
            }
        }
        throw new Unavailable("other requests keep changing this cart", id);
    }

    /** For an id without an order. Returns nothing if it is in use. */
    private Optional<Answer> begin(String id, List<Item> items) {
        if (items.isEmpty()) {
            var cancelled = answer(Status.CANCELLED, id).ok(true).build();
            return isUnused(id) ? Optional.of(cancelled) : Optional.empty();
        }
        var answer = unlessForgotten(() -> client.basket(user, items,
            it -> boundTicket().ifPresent(it.id(id).timeout(timeout)::ticket)));
        return Optional.ofNullable(answer).filter(Fallback::isDecision)
            .map(it -> it.ok() ? held(id, 1, it.deadlineMs()) : it);
    }

    private boolean isUnused(String id) {
        var status = unlessForgotten(() -> client.showReservation(id, it -> it.timeout(timeout)).status());
        if (status != null) {
            return status == Status.UNKNOWN_RESERVATION;
        }
        // After its first day, such a node gives a refused id and an unused one the same answer.
        for (int step = 1; step <= REFUSALS_MAX; step++) {
            String later = laterId(id, step);
            if (orderOf(later) != null) {
                return false;
            }
        }
        return true;
    }

    private Order orderOf(String id) {
        return unlessForgotten(() -> client.showOrder(id, it -> it.timeout(timeout)).orElse(null));
    }

    private static String laterId(String id, int step) {
        int digits = id.lastIndexOf('#') + 1;
        return id.substring(0, digits) + (Integer.parseInt(id.substring(digits)) + step);
    }

    private boolean isMetBy(Order order) {
        return wanted.equals(order.items().stream().filter(item -> !item.drawn())
            .collect(Collectors.toMap(OrderItem::product, item -> item.quantity() - item.returned())));
    }

    static <T> T unlessForgotten(Supplier<T> call) {
        try {
            return call.get();
        } catch (Rejected error) {
            if (error.answer().status() != Status.MAYBE_FORGOTTEN) {
                throw error;
            }
            return null;
        }
    }

    /** Only the ticket of a line can move. The server judges any other. */
    private Optional<String> boundTicket() {
        return Optional.ofNullable(ticket).filter(it -> !it.isEmpty()).map(given ->
            Objects.toString(client.bindTicket(given, user, it -> it.timeout(timeout)).ticket(), given));
    }

    private static boolean hasEnded(Order order) {
        return order.status() != Status.RESERVED && (order.status() != Status.EXPIRED || order.isFinal());
    }

    private static boolean isDecision(Answer answer) {
        return !Boolean.TRUE.equals(answer.repeated()) && !OUTDATED.contains(answer.status());
    }

    private static Answer held(String id, long version, long deadlineMs) {
        return answer(Status.RESERVED, id).ok(true).version(version).deadlineMs(deadlineMs).build();
    }

    private static Answer.Builder answer(Status status, String id) {
        return Answer.builder().status(status).id(id);
    }
}
