// Do not edit: engine/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.Map;

/** An item that has caused a refusal. An absent field is null, or an empty list. */
public final class FailedItem extends View {
    FailedItem(Map<?, ?> fields) {
        super(fields);
    }

    /** The number of the item in the request, from 1. */
    public long item() { return number("item"); }

    /** The name or the number of its product. */
    public String product() { return text("product"); }

    public Status status() { return constant("status", Status.UNKNOWN); }

    /** The units of the product that the user may take, unless it is unlimited or unknown. */
    public Long free() { return number("free"); }

    /** The most units for one user. */
    public Long limit() { return number("limit"); }

    /** The sold units that can still come back. */
    public Long returnable() { return number("returnable"); }

    /** The product that lacks the units or has the limit, if this item draws on it. */
    public String drawnProduct() { return text("drawn_product"); }
}
