package sluice.shop;

/** What the page of a product shows. */
public sealed interface Offer permits OnSale, NotOnSale {}
