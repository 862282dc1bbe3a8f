// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** A yes or a no. An absent field is null, or an empty list. */
public final class Answer extends View {
    Answer(Map<?, ?> fields) {
        super(fields);
    }

    /** The outcome. */
    public Status status() { return constant("status", Status.UNKNOWN); }

    /** Whether the call has got what it asked for. */
    public boolean ok() { return isSet("ok"); }

    /** The id of the order or the return. Empty if there is none. */
    public String id() { return text("id"); }

    /** The sequence of the event. 0 = nothing had to change. */
    public Long sequence() { return number("sequence"); }

    /** When the hold expires. */
    public Long deadlineMs() { return number("deadline_ms"); }

    /** The stock with which the product was created. */
    public Long stockAtCreation() { return number("stock_at_creation"); }

    /** Whether an earlier request has got this outcome. */
    public Boolean repeated() { return flag("repeated"); }

    /** The status of the earlier refusal. */
    public String refusal() { return text("refusal"); }

    /** Whether anything had to change. */
    public Boolean changed() { return flag("changed"); }

    /** When the ban ends. 0 = never. */
    public Long untilMs() { return number("until_ms"); }

    /** A code that your application defines. */
    public Long reason() { return number("reason"); }

    /** The name or the number of the product. */
    public String product() { return text("product"); }

    /** The name or the number of the user. */
    public String user() { return text("user"); }

    /** A number of units. */
    public Long quantity() { return number("quantity"); }

    /**
     * Whether no payment, cancel or expiry can change the status. If not, cancel before a refund.
     */
    public Boolean isFinal() { return flag("final"); }

    /** The units that the user may take. */
    public Long free() { return number("free"); }

    /** The units in holds. In a refusal, also those set aside for other tiers. */
    public Long held() { return number("held"); }

    /** When the first held unit can return. 0 = never. */
    public Long earliestReturnMs() { return number("earliest_return_ms"); }

    /** The most units for one user. */
    public Long limit() { return number("limit"); }

    /** The units that the user has. */
    public Long userUnits() { return number("user_units"); }

    /** When selling starts. */
    public Long opensMs() { return number("opens_ms"); }

    /** The time until selling starts, if it is scheduled. */
    public Long opensInMs() { return number("opens_in_ms"); }

    /** Whether the drop has an opening time. */
    public Boolean scheduled() { return flag("scheduled"); }

    /** When selling has ended. */
    public Long closesMs() { return number("closes_ms"); }

    /** All units of the product: free, held and sold. */
    public Long stock() { return number("stock"); }

    /** Whether the stock has no limit. */
    public Boolean unlimited() { return flag("unlimited"); }

    /** False if the product existed, and so has kept its stock. */
    public Boolean stockSet() { return flag("stock_set"); }

    /** The name of the consumer group. */
    public String group() { return text("group"); }

    /** The signed proof of a join. */
    public String place() { return text("place"); }

    /** Whether the user has joined after the early list closed. */
    public Boolean late() { return flag("late"); }

    /** The position of a late user. */
    public Long position() { return number("position"); }

    /** The id of the waiting room. */
    public Long lineId() { return number("line_id"); }

    /** The tier of the place. */
    public Long tier() { return number("tier"); }

    /** The ledger time of the join. */
    public Long joinedMs() { return number("joined_ms"); }

    /** An admission ticket. */
    public String ticket() { return text("ticket"); }

    /** The most units that the ticket can hold. */
    public Long units() { return number("units"); }

    /** The earliest moment that a count can name. */
    public Long earliestMs() { return number("earliest_ms"); }

    /** The latest use of the ticket, deadline of the hold, or moment of a count. */
    public Long latestMs() { return number("latest_ms"); }

    /**
     * Why the user waits: {@code before_draw}, {@code not_called}, {@code applicant}, or the
     * obstacle of a wish.
     */
    public String stage() { return text("stage"); }

    /** The rate limit that is reached: {@code user}, or {@code sale} for that of the whole drop. */
    public String scope() { return text("scope"); }

    /** The failed deliveries of the event. */
    public Long attempts() { return number("attempts"); }

    /** When to try again, from now. */
    public Long retryAfterMs() { return number("retry_after_ms"); }

    /** What has happened and what to do, for people. */
    public String detail() { return text("detail"); }

    /** What is wrong with the ticket or the place. */
    public String fault() { return text("fault"); }

    /** The field that is invalid. */
    public String field() { return text("field"); }

    /**
     * What the waiting room is doing, such as {@code gathering}, {@code admitting} or {@code
     * closed}.
     */
    public String phase() { return text("phase"); }

    /** The places ahead. An estimate while early places remain. */
    public Long ahead() { return number("ahead"); }

    /** The lowest likely number of places ahead. */
    public Long aheadMin() { return number("ahead_min"); }

    /** The highest likely number of places ahead. */
    public Long aheadMax() { return number("ahead_max"); }

    /** The shortest wait for a ticket. */
    public Long waitMsMin() { return number("wait_ms_min"); }

    /** The estimated wait, if the units last at the recent turnout. */
    public Long waitMsLikely() { return number("wait_ms_likely"); }

    /** The estimated wait, if the units last although all users come. */
    public Long waitMsMax() { return number("wait_ms_max"); }

    /** The time that a new id should contain. */
    public Long serverTimeMs() { return number("server_time_ms"); }

    /** The value of the invalid field. */
    public Long value() { return number("value"); }

    /** The smallest value that the field allows. */
    public Long min() { return number("min"); }

    /** The largest value that the field allows. */
    public Long max() { return number("max"); }

    /** The sequence of the product's last event. */
    public Long lastSequence() { return number("last_sequence"); }

    /** The id of the consumer group that has not acknowledged this event. */
    public Long groupId() { return number("group_id"); }

    /** The products of the drop that are not retired. */
    public Long products() { return number("products"); }

    /** The number of records in the ledger. */
    public Long records() { return number("records"); }

    /** The most records that the ledger can have. */
    public Long recordsMax() { return number("records_max"); }

    /** How long the ledger remembers an outcome. */
    public Long retentionMs() { return number("retention_ms"); }

    /** The note of the order, if it is UTF-8. */
    public String note() { return text("note"); }

    /** The note of the order in base64, if it is not UTF-8. */
    public String noteBase64() { return text("note_base64"); }

    /**
     * Why a hold was cancelled, or why the answer to a payment is {@code refund} or {@code
     * unknown}.
     */
    public String cause() { return text("cause"); }

    /** The held units that the last count has not found. */
    public Long shortfall() { return number("shortfall"); }

    /** The id of the order to which this item, this return or this cart belongs. */
    public String order() { return text("order"); }

    /** The number of this item in its order, from 1. */
    public Long item() { return number("item"); }

    /** The items of the order, with the drawn ones. */
    public Long itemCount() { return number("item_count"); }

    /** Whether other items of the order draw on these units. */
    public Boolean drawn() { return flag("drawn"); }

    /** The version of the order: 1, or that of its last change. */
    public Long version() { return number("version"); }

    /** The sold units that can still come back. */
    public Long returnable() { return number("returnable"); }

    /** The units that have come back. */
    public Long returned() { return number("returned"); }

    /**
     * In the first answer to a return, the same as {@code unverified}, and present if it is false.
     */
    public Boolean folded() { return flag("folded"); }

    /** The items for which the cart or the return was refused. */
    public List<FailedItem> failedItems() { return list("failed_items", FailedItem::new); }

    /** True if the ledger had no record of the returned order, and so could not check its items. */
    public Boolean unverified() { return flag("unverified"); }

    /** The product that lacks the units or has the limit, if the ordered one draws on it. */
    public String drawnProduct() { return text("drawn_product"); }

    /** The free units before the count. */
    public Long freeBefore() { return number("free_before"); }

    /** How many of the units that the count adds may be sold ones that are not shipped yet. */
    public Long mayBeSold() { return number("may_be_sold"); }

    /** The kind of the key that has caused the refusal, or {@code user} for a limit that renews. */
    public String keyKind() { return text("key_kind"); }

    /** The id of the secret with which the keys of the request were made. */
    public String secretId() { return text("secret_id"); }

    /** The id of the secret with which the earlier keys were made. */
    public String knownSecretId() { return text("known_secret_id"); }

    /** The buyer keys of the order. */
    public List<String> keys() { return texts("keys"); }

    /** The records, bans and dead letters from which texts were removed. */
    public Long erased() { return number("erased"); }

    /** The revision of the cart. */
    public Long revision() { return number("revision"); }

    /** The nodes remember ids from this time on. */
    public Long remembersFromMs() { return number("remembers_from_ms"); }

    /** True if space was short, so that an order with this id may have been forgotten early. */
    public Boolean forgottenEarly() { return flag("forgotten_early"); }

    /** True if staff have paused the drop. */
    public Boolean paused() { return flag("paused"); }

    /** A sentence for the buyer, such as what staff have said about a pause. */
    public String message() { return text("message"); }

    /** When the limit starts afresh. */
    public Long renewsMs() { return number("renews_ms"); }

    /**
     * The holds that the user has left unpaid, if {@code limit} is about these and not about units.
     */
    public Long unpaidHolds() { return number("unpaid_holds"); }

    /** The drop that has sold the units. */
    public String drop() { return text("drop"); }

    /** The regular start of its time slot, or the start of its trial. */
    public Long slotMs() { return number("slot_ms"); }

    /** Whether staff have only tried the drop. */
    public Boolean trial() { return flag("trial"); }

    /** What a payment for this hold must name. In a sold order, what its payment has named. */
    public String reference() { return text("reference"); }

    /** The provider's id of the payment. */
    public String payment() { return text("payment"); }

    /** Why staff have placed the order past the rules for buyers. */
    public String staffReason() { return text("staff_reason"); }

    /** Until when the cart can grow without a further ticket. */
    public Long turnEndsMs() { return number("turn_ends_ms"); }

    /** The drop whose waiting room can give the ticket that a purchase lacks. */
    public String room() { return text("room"); }

    /** The path of its waiting page at a door. Add {@code ?to=} with the page to come back to. */
    public String waitPath() { return text("wait_path"); }

    /** The tag that the cart has now. Send the same request again with it. */
    public Long tag() { return number("tag"); }

    /** The name of the user's own unpaid cart that is in the way of the limit. */
    public String unpaidCart() { return text("unpaid_cart"); }

    /**
     * What has become of the payment: {@code sold}, {@code returned}, {@code failed}, or {@code
     * under_way} if it is slow.
     */
    public String paymentState() { return text("payment_state"); }

    /** After {@code limit_reached}, the path that lists what the user or the key has. */
    public String lookup() { return text("lookup"); }

    /** The number that the ledger has given to a product with a name. */
    public Long productNumber() { return number("product_number"); }

    /** Whether a hold without keys would succeed. */
    public Boolean canBuy() { return flag("can_buy"); }

    /** The kinds of keys, such as {@code card}, whose limit or ban can still refuse it. */
    public List<String> uncheckedKeys() { return texts("unchecked_keys"); }

    /** The status that this hold would get, such as {@code reserved} or {@code limit_reached}. */
    public String answer() { return text("answer"); }

    /** One sentence for each obstacle that was found. The first is that of {@code answer}. */
    public List<String> obstacles() { return texts("obstacles"); }

    /** The orders that count towards a limit which refuses. */
    public List<String> orders() { return texts("orders"); }

    /** Sentences about what the answer assumes, and about the time in the waiting room. */
    public List<String> remarks() { return texts("remarks"); }

    /** Sentences about the last refusals of the customer that the leader still knows. */
    public List<String> refusals() { return texts("refusals"); }

    /** The ledger time at which the answer was true. */
    public Long timeMs() { return number("time_ms"); }

    /** The id of the key that has signed it. */
    public Long key() { return number("key"); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public Answer build() { return new Answer(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder status(Status value) { return set("status", value); }
        public Builder ok(boolean value) { return set("ok", value); }
        public Builder id(String value) { return set("id", value); }
        public Builder sequence(long value) { return set("sequence", Long.toUnsignedString(value)); }
        public Builder deadlineMs(long value) {
            return set("deadline_ms", Long.toUnsignedString(value));
        }
        public Builder stockAtCreation(long value) {
            return set("stock_at_creation", Long.toUnsignedString(value));
        }
        public Builder repeated(boolean value) { return set("repeated", value); }
        public Builder refusal(String value) { return set("refusal", value); }
        public Builder changed(boolean value) { return set("changed", value); }
        public Builder untilMs(long value) { return set("until_ms", Long.toUnsignedString(value)); }
        public Builder reason(long value) { return set("reason", value); }
        public Builder product(String value) { return set("product", value); }
        public Builder user(String value) { return set("user", value); }
        public Builder quantity(long value) { return set("quantity", value); }
        public Builder isFinal(boolean value) { return set("final", value); }
        public Builder free(long value) { return set("free", Long.toUnsignedString(value)); }
        public Builder held(long value) { return set("held", Long.toUnsignedString(value)); }
        public Builder earliestReturnMs(long value) {
            return set("earliest_return_ms", Long.toUnsignedString(value));
        }
        public Builder limit(long value) { return set("limit", Long.toUnsignedString(value)); }
        public Builder userUnits(long value) {
            return set("user_units", Long.toUnsignedString(value));
        }
        public Builder opensMs(long value) { return set("opens_ms", Long.toUnsignedString(value)); }
        public Builder opensInMs(long value) {
            return set("opens_in_ms", Long.toUnsignedString(value));
        }
        public Builder scheduled(boolean value) { return set("scheduled", value); }
        public Builder closesMs(long value) { return set("closes_ms", Long.toUnsignedString(value)); }
        public Builder stock(long value) { return set("stock", Long.toUnsignedString(value)); }
        public Builder unlimited(boolean value) { return set("unlimited", value); }
        public Builder stockSet(boolean value) { return set("stock_set", value); }
        public Builder group(String value) { return set("group", value); }
        public Builder place(String value) { return set("place", value); }
        public Builder late(boolean value) { return set("late", value); }
        public Builder position(long value) { return set("position", value); }
        public Builder lineId(long value) { return set("line_id", Long.toUnsignedString(value)); }
        public Builder tier(long value) { return set("tier", value); }
        public Builder joinedMs(long value) { return set("joined_ms", Long.toUnsignedString(value)); }
        public Builder ticket(String value) { return set("ticket", value); }
        public Builder units(long value) { return set("units", value); }
        public Builder earliestMs(long value) {
            return set("earliest_ms", Long.toUnsignedString(value));
        }
        public Builder latestMs(long value) { return set("latest_ms", Long.toUnsignedString(value)); }
        public Builder stage(String value) { return set("stage", value); }
        public Builder scope(String value) { return set("scope", value); }
        public Builder attempts(long value) { return set("attempts", value); }
        public Builder retryAfterMs(long value) { return set("retry_after_ms", value); }
        public Builder detail(String value) { return set("detail", value); }
        public Builder fault(String value) { return set("fault", value); }
        public Builder field(String value) { return set("field", value); }
        public Builder phase(String value) { return set("phase", value); }
        public Builder ahead(long value) { return set("ahead", value); }
        public Builder aheadMin(long value) { return set("ahead_min", value); }
        public Builder aheadMax(long value) { return set("ahead_max", value); }
        public Builder waitMsMin(long value) { return set("wait_ms_min", value); }
        public Builder waitMsLikely(long value) { return set("wait_ms_likely", value); }
        public Builder waitMsMax(long value) { return set("wait_ms_max", value); }
        public Builder serverTimeMs(long value) {
            return set("server_time_ms", Long.toUnsignedString(value));
        }
        public Builder value(long value) { return set("value", Long.toUnsignedString(value)); }
        public Builder min(long value) { return set("min", Long.toUnsignedString(value)); }
        public Builder max(long value) { return set("max", Long.toUnsignedString(value)); }
        public Builder lastSequence(long value) {
            return set("last_sequence", Long.toUnsignedString(value));
        }
        public Builder groupId(long value) { return set("group_id", value); }
        public Builder products(long value) { return set("products", Long.toUnsignedString(value)); }
        public Builder records(long value) { return set("records", Long.toUnsignedString(value)); }
        public Builder recordsMax(long value) {
            return set("records_max", Long.toUnsignedString(value));
        }
        public Builder retentionMs(long value) {
            return set("retention_ms", Long.toUnsignedString(value));
        }
        public Builder note(String value) { return set("note", value); }
        public Builder noteBase64(String value) { return set("note_base64", value); }
        public Builder cause(String value) { return set("cause", value); }
        public Builder shortfall(long value) {
            return set("shortfall", Long.toUnsignedString(value));
        }
        public Builder order(String value) { return set("order", value); }
        public Builder item(long value) { return set("item", value); }
        public Builder itemCount(long value) { return set("item_count", value); }
        public Builder drawn(boolean value) { return set("drawn", value); }
        public Builder version(long value) { return set("version", value); }
        public Builder returnable(long value) {
            return set("returnable", Long.toUnsignedString(value));
        }
        public Builder returned(long value) { return set("returned", Long.toUnsignedString(value)); }
        public Builder folded(boolean value) { return set("folded", value); }
        public Builder failedItems(List<FailedItem> value) { return set("failed_items", value); }
        public Builder unverified(boolean value) { return set("unverified", value); }
        public Builder drawnProduct(String value) { return set("drawn_product", value); }
        public Builder freeBefore(long value) {
            return set("free_before", Long.toUnsignedString(value));
        }
        public Builder mayBeSold(long value) {
            return set("may_be_sold", Long.toUnsignedString(value));
        }
        public Builder keyKind(String value) { return set("key_kind", value); }
        public Builder secretId(String value) { return set("secret_id", value); }
        public Builder knownSecretId(String value) { return set("known_secret_id", value); }
        public Builder keys(List<String> value) { return set("keys", value); }
        public Builder erased(long value) { return set("erased", Long.toUnsignedString(value)); }
        public Builder revision(long value) { return set("revision", Long.toUnsignedString(value)); }
        public Builder remembersFromMs(long value) {
            return set("remembers_from_ms", Long.toUnsignedString(value));
        }
        public Builder forgottenEarly(boolean value) { return set("forgotten_early", value); }
        public Builder paused(boolean value) { return set("paused", value); }
        public Builder message(String value) { return set("message", value); }
        public Builder renewsMs(long value) { return set("renews_ms", Long.toUnsignedString(value)); }
        public Builder unpaidHolds(long value) {
            return set("unpaid_holds", Long.toUnsignedString(value));
        }
        public Builder drop(String value) { return set("drop", value); }
        public Builder slotMs(long value) { return set("slot_ms", Long.toUnsignedString(value)); }
        public Builder trial(boolean value) { return set("trial", value); }
        public Builder reference(String value) { return set("reference", value); }
        public Builder payment(String value) { return set("payment", value); }
        public Builder staffReason(String value) { return set("staff_reason", value); }
        public Builder turnEndsMs(long value) {
            return set("turn_ends_ms", Long.toUnsignedString(value));
        }
        public Builder room(String value) { return set("room", value); }
        public Builder waitPath(String value) { return set("wait_path", value); }
        public Builder tag(long value) { return set("tag", Long.toUnsignedString(value)); }
        public Builder unpaidCart(String value) { return set("unpaid_cart", value); }
        public Builder paymentState(String value) { return set("payment_state", value); }
        public Builder lookup(String value) { return set("lookup", value); }
        public Builder productNumber(long value) {
            return set("product_number", Long.toUnsignedString(value));
        }
        public Builder canBuy(boolean value) { return set("can_buy", value); }
        public Builder uncheckedKeys(List<String> value) { return set("unchecked_keys", value); }
        public Builder answer(String value) { return set("answer", value); }
        public Builder obstacles(List<String> value) { return set("obstacles", value); }
        public Builder orders(List<String> value) { return set("orders", value); }
        public Builder remarks(List<String> value) { return set("remarks", value); }
        public Builder refusals(List<String> value) { return set("refusals", value); }
        public Builder timeMs(long value) { return set("time_ms", Long.toUnsignedString(value)); }
        public Builder key(long value) { return set("key", value); }
    }
}
