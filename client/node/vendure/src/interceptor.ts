// Vendure has no state for the start of a checkout, and no hook before a payment. So this follows the
// mutations of the shop's API.

import { type CallHandler, type ExecutionContext, Inject, Injectable, type NestInterceptor } from "@nestjs/common";
import {
  ActiveOrderService,
  ConfigService,
  IllegalOperationError,
  internal_getRequestContext,
  internal_setRequestContext,
  Order,
  parseContext,
  TransactionalConnection,
} from "@vendure/core";
import { from, lastValueFrom, type Observable } from "rxjs";
import { SluiceCarts, ticketsOf } from "./carts.js";
import { SluiceCheckout } from "./checkout.js";
import { unsupported } from "./messages.js";
import { SluiceStripe } from "./stripe.js";

export const PAYMENT_MUTATIONS = Symbol("further mutations that begin a payment");

const EDITS = ["addItemToOrder", "addItemsToOrder", "adjustOrderLine", "removeOrderLine"];
const FIRST_STEPS = ["setCustomerForOrder", "setOrderShippingAddress"];
const PAYMENTS = /^(addPaymentToOrder|create\w*PaymentIntent)$/;

@Injectable()
export class SluiceInterceptor implements NestInterceptor {
  constructor(
    private readonly config: ConfigService,
    private readonly connection: TransactionalConnection,
    private readonly activeOrders: ActiveOrderService,
    private readonly carts: SluiceCarts,
    private readonly checkout: SluiceCheckout,
    private readonly stripe: SluiceStripe,
    @Inject(PAYMENT_MUTATIONS) private readonly paymentMutations: string[],
  ) {}

  intercept(context: ExecutionContext, next: CallHandler): Observable<unknown> {
    if (unsupported(this.config.dbConnectionOptions)) return next.handle();
    const exchange = parseContext(context);
    const handle = () => lastValueFrom(next.handle());
    if (context.getClass()?.name === "StripeController" && Buffer.isBuffer(exchange.req.body)) {
      return from(this.stripe.webhook(exchange, handle));
    }
    const mutation = exchange.info?.parentType.name === "Mutation" ? exchange.info.fieldName : "";
    if (EDITS.includes(mutation)) return from(this.holdAfterEdit(context, handle));
    const isPayment = PAYMENTS.test(mutation) || this.paymentMutations.includes(mutation);
    return isPayment || FIRST_STEPS.includes(mutation) ? from(this.holdFor(mutation, context, handle)) : next.handle();
  }

  /** The edit commits first. Otherwise a rollback could take a new order away, and with it the name that has the turn. */
  private async holdAfterEdit(context: ExecutionContext, handle: () => Promise<unknown>): Promise<unknown> {
    const ctx = internal_getRequestContext(parseContext(context).req, context);
    const result = await handle();
    const order = result instanceof Order ? result : (result as { order?: Order }).order;
    if (order && (ticketsOf(ctx) || (await this.carts.hasRow(ctx, order)))) {
      await this.carts.locked(ctx, order, (cart) => this.checkout.holdInTurn(cart));
    }
    return result;
  }

  private async holdFor(mutation: string, context: ExecutionContext, handle: () => Promise<unknown>): Promise<unknown> {
    const { req } = parseContext(context);
    const ctx = internal_getRequestContext(req, context);
    const order = ctx.session && (await this.activeOrders.getActiveOrder(ctx, context.getArgByIndex(1)?.activeOrderInput));
    if (!order) return handle();
    if (FIRST_STEPS.includes(mutation)) {
      const result = await handle();
      // These steps have no result for a refusal, so the step before the payment reports it.
      await this.carts.locked(ctx, order, (cart) => this.checkout.hold(cart, "checkout"));
      return result;
    }
    if (mutation !== "addPaymentToOrder") {
      const refusal = await this.carts.locked(ctx, order, (cart) => this.checkout.hold(cart, "payment"));
      if (refusal) throw new IllegalOperationError(refusal);
      return handle();
    }
    // The lock lasts until the payment is stored, so a second click charges nothing.
    return this.connection.withTransaction(ctx, async (locking) => {
      const refusal = await this.carts.locked(locking, order, (cart) => this.checkout.hold(cart, "payment"));
      const errorCode = "PAYMENT_FAILED_ERROR";
      if (refusal) return { __typename: "PaymentFailedError", errorCode, message: errorCode, paymentErrorMessage: refusal };
      internal_setRequestContext(req, locking, context);
      return handle();
    });
  }
}
