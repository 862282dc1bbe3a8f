package sluice.shop;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import sluice.client.Item;
import sluice.client.SluiceShopCall;

/**
 * The options of a call of {@link Shop}, which you set in a lambda.
 *
 * @param <O> the options of this call
 */
public abstract sealed class ShopOptions<O> {
    final SluiceShopCall call;

    private ShopOptions(SluiceShopCall call) {
        this.call = call;
    }

    /** How long this call is retried. Default: the timeout of the client. */
    @SuppressWarnings("unchecked")
    public O timeout(Duration time) {
        call.timeout(time);
        return (O) this;
    }

    /** The options of {@link Shop#offer} and {@link Shop#show}. */
    public static final class Read extends ShopOptions<Read> {
        Read(SluiceShopCall call) {
            super(call);
        }
    }

    /** The options of {@link Shop#hold}. */
    public static final class Hold extends ShopOptions<Hold> {
        private final List<Item> items;

        Hold(SluiceShopCall call, List<Item> items) {
            super(call);
            this.items = items;
        }

        /** The products whose items get their deal or a refusal, and never the usual terms. */
        public Hold deals(Collection<String> products) {
            for (String name : products) {
                if (items.stream().noneMatch(item -> item.product().equals(name) && item.quantity() != 0)) {
                    throw new IllegalArgumentException("deals has " + name + ", but no item has units of it");
                }
            }
            call.deals(products);
            return this;
        }

        /** The header {@code Sluice-Tickets} from a door, one ticket, or null. */
        public Hold ticket(String ticket) {
            if (ticket != null && !ticket.isEmpty()) {
                call.put("ticket", ticket);
            }
            return this;
        }

        /** Up to 256 bytes, such as the price, that each event has. Another note gets a new reference. */
        public Hold note(String note) {
            call.put("note", note);
            return this;
        }

        /** Hashes of a card or an address, with one of each kind. */
        public Hold keys(List<String> keys) {
            call.keys(keys);
            return this;
        }

        /** Whether the cart enters the raffle or the waiting list, until {@link CartOffered}. */
        public Hold waiting(boolean waits) {
            call.put("wait", waits);
            return this;
        }

        /** A number from 1 that you raise with each edit, so that a delayed call is refused. */
        public Hold revision(long revision) {
            call.put("revision", revision);
            return this;
        }
    }

    /** The options of {@link Shop#release}. */
    public static final class Release extends ShopOptions<Release> {
        Release(SluiceShopCall call) {
            super(call);
        }

        /** See {@link Hold#revision}. */
        public Release revision(long revision) {
            call.put("revision", revision);
            return this;
        }
    }

    /** The options of {@link Shop#paying}. */
    public static final class Paying extends ShopOptions<Paying> {
        Paying(SluiceShopCall call) {
            super(call);
        }

        /** Whether a bank transfer or a debit has begun, which can take days. */
        public Paying slow(boolean isSlow) {
            call.put("slow", isSlow);
            return this;
        }
    }

    /** The options of {@link Shop#settle}. */
    public static final class Settle extends ShopOptions<Settle> {
        Settle(SluiceShopCall call) {
            super(call);
        }

        /** Hashes of a card or an address, with one of each kind. */
        public Settle keys(List<String> keys) {
            call.keys(keys);
            return this;
        }
    }

    /** The options of {@link Shop#takeBack}. */
    public static final class TakeBack extends ShopOptions<TakeBack> {
        TakeBack(SluiceShopCall call) {
            super(call);
        }

        /**
         * Takes back only these units.
         *
         * @param id names this return, so that it counts once however often you send it
         */
        public TakeBack items(List<Item> items, String id) {
            if (items.stream().allMatch(item -> item.quantity() == 0)) {
                throw new IllegalArgumentException("items has no units: omit it to take back all of them");
            }
            call.items(items).put("id", id);
            return this;
        }

        /**
         * Names the payment that you have refunded. Unless it has bought the cart, nothing changes, and the
         * result is {@link Refused}.
         */
        public TakeBack payment(String payment) {
            call.put("payment", payment);
            return this;
        }

        /**
         * Says that the payment with this id has failed after {@link Sold}. All units come back, this payment
         * never sells again, and the buyer can hold the same cart anew.
         */
        public TakeBack failedPayment(String payment) {
            call.put("failed_payment", payment);
            return this;
        }

        /** Whether the units must not be sold again. */
        public TakeBack writeOff(boolean isWrittenOff) {
            call.put("write_off", isWrittenOff);
            return this;
        }

        /** Whether the units still count towards the limits of their buyer. */
        public TakeBack keepLimit(boolean keepsLimit) {
            call.put("keep_limit", keepsLimit);
            return this;
        }
    }
}
