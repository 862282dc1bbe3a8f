package seckill;

/** Decides who gets a unit, and tells RocketMQ about each sale. An exception means an outage. */
interface Stock {
    /** Returns false if the product is sold out, or if the user has one. */
    boolean sell(String sku, String user) throws Exception;
}
