package sluice.shop;

/** The result of {@link Shop#takeBack}. */
public sealed interface TakeBackResult permits TakenBack, Refused {}
