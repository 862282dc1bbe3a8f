// Vendure has no state for the start of a checkout, and no hook before a payment. So this follows the
// mutations of the shop's API.

import { type CallHandler, type ExecutionContext, Inject, Injectable, type NestInterceptor } from "@nestjs/common";
import { ActiveOrderService, internal_getRequestContext, parseContext } from "@vendure/core";
import { type Observable, of } from "rxjs";
import { SluiceCheckout } from "./checkout.js";

export const PAYMENT_MS = Symbol("the time for a payment");

const FIRST_STEPS = new Set(["setCustomerForOrder", "setOrderShippingAddress"]);

@Injectable()
export class SluiceInterceptor implements NestInterceptor {
  constructor(
    private readonly checkout: SluiceCheckout,
    private readonly activeOrders: ActiveOrderService,
    @Inject(PAYMENT_MS) private readonly paymentMs: number,
  ) {}

  async intercept(context: ExecutionContext, next: CallHandler): Promise<Observable<unknown>> {
    const { req, info } = parseContext(context);
    const mutation = info?.parentType.name === "Mutation" ? info.fieldName : "";
    const isPayment = mutation === "addPaymentToOrder";
    if (!isPayment && !FIRST_STEPS.has(mutation)) return next.handle();

    const ctx = internal_getRequestContext(req, context);
    const order = await this.activeOrders.getActiveOrder(ctx, context.getArgByIndex(1)?.activeOrderInput);
    const refusal = order && (await this.checkout.hold(ctx, order, isPayment ? Date.now() + this.paymentMs : 0));
    // The first steps have no result for a refusal, so the transition to the payment reports it.
    if (!refusal || !isPayment) return next.handle();
    const errorCode = "PAYMENT_FAILED_ERROR";
    return of({ __typename: "PaymentFailedError", errorCode, message: errorCode, paymentErrorMessage: refusal });
  }
}
