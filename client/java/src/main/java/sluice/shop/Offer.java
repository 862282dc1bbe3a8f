package sluice.shop;

/** What the page of a product shows. */
public sealed interface Offer permits OnSale, NotOnSale {
    /** The name of the product's drop if this has a waiting room, or null. */
    String room();

    /** Its running or next deal, or null. */
    Deal deal();
}
