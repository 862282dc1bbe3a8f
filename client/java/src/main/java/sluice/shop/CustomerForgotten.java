package sluice.shop;

/** Staff have erased a customer. Erase what you have stored under this user too. */
public record CustomerForgotten(long sequence, String user) implements ShopEvent {}
