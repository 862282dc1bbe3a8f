package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import sluice.client.SluiceException.Rejected;
import sluice.client.SluiceException.Unavailable;

/**
 * The holds of a cart have the ids {@code CART#1}, {@code CART#2} and so on. A number is passed only when
 * it can never have units again. So all callers meet at one hold, and the server orders them.
 */
final class Cart {
    /** Another request was faster, or the hold has ended. */
    private static final Set<Status> OUTDATED = Set.of(Status.ID_CONFLICT, Status.CHANGED, Status.CONFIRMED,
        Status.CANCELLED, Status.EXPIRED, Status.TOMBSTONE, Status.REFUSED);
    /** Two tabs that want different items could otherwise overwrite each other for ever. */
    private static final int ROUNDS_MAX = 100;

    private final Client client;
    private final String user;
    private final String ticket;
    private final Map<String, Long> wanted = new LinkedHashMap<>();

    Cart(Client client, String user, List<Item> items, String ticket) {
        this.client = client;
        this.user = user;
        this.ticket = ticket;
        items.stream().filter(item -> item.quantity() != 0)
            .forEach(item -> wanted.merge(item.product(), item.quantity(), Long::sum));
    }

    Answer hold(String cart, String last) {
        if (cart.isEmpty()) {
            throw new IllegalArgumentException("name the cart");
        }
        boolean isOwn = last != null && last.matches(Pattern.quote(cart) + "#\\d{1,9}");
        int first = isOwn ? Integer.parseInt(last.substring(cart.length() + 1)) : 1;
        Optional<Answer> answer = Optional.empty();
        for (int number = first; answer.isEmpty(); number++) {
            answer = use(cart + "#" + number);
        }
        return answer.get();
    }

    /** Returns nothing if this id has ended. */
    private Optional<Answer> use(String id) {
        var items = wanted.entrySet().stream().map(it -> new Item(it.getKey(), it.getValue())).toList();
        long version = 1;
        boolean hasMoved = false;
        for (int round = 0; round < ROUNDS_MAX; round++) {
            Order order = unlessForgotten(() -> client.showOrder(id).orElse(null));
            if (order == null) {
                var answer = begin(id, items);
                if (answer.isPresent()) {
                    return answer;
                }
                // A leader that crashes forgets its refusals, unless they were resolved.
                var status = unlessForgotten(() -> client.resolve(id).status());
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
                client.cancel(id);
            } else {
                if (!order.user().equals(user) && !hasMoved) {
                    var moved = client.moveHold(id, order.user(), user);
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
                    it -> boundTicket().ifPresent(it::ticket));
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
            var status = unlessForgotten(() -> client.showReservation(id).status());
            boolean isUnused = status == null || status == Status.UNKNOWN_RESERVATION;
            return isUnused ? Optional.of(answer(Status.CANCELLED, id).ok(true).build()) : Optional.empty();
        }
        var answer = client.basket(user, items, it -> boundTicket().ifPresent(it.id(id)::ticket));
        return Optional.of(answer).filter(Cart::isDecision)
            .map(it -> it.ok() ? held(id, 1, it.deadlineMs()) : it);
    }

    private boolean isMetBy(Order order) {
        return wanted.equals(order.items().stream().filter(item -> !item.drawn())
            .collect(Collectors.toMap(OrderItem::product, item -> item.quantity() - item.returned())));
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

    /** Only the ticket of a line can move. The server judges any other. */
    private Optional<String> boundTicket() {
        return Optional.ofNullable(ticket).filter(it -> !it.isEmpty())
            .map(it -> Optional.ofNullable(client.bindTicket(it, user).ticket()).orElse(it));
    }

    private static boolean hasEnded(Order order) {
        return order.status() != Status.RESERVED && (order.status() != Status.EXPIRED || order.isFinal());
    }

    static boolean isDecision(Answer answer) {
        return !Boolean.TRUE.equals(answer.repeated()) && !OUTDATED.contains(answer.status());
    }

    private static Answer held(String id, long version, long deadlineMs) {
        return answer(Status.RESERVED, id).ok(true).version(version).deadlineMs(deadlineMs).build();
    }

    private static Answer.Builder answer(Status status, String id) {
        return Answer.builder().status(status).id(id);
    }
}
