package sluice.shop;

/** The result of {@link Shop#release}. */
public sealed interface ReleaseResult permits Released, Paid, Refused {}
