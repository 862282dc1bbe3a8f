// If an order cannot take a charge, Vendure's Stripe plug-in only logs this, and tells Stripe that all is
// well. For an order with drops, this service stores the charge first, so that staff can refund it.
// It also tells Sluice about a payment that takes days.

import { createHmac, timingSafeEqual } from "node:crypto";
import { Injectable } from "@nestjs/common";
import {
  Order,
  type parseContext,
  Payment,
  PaymentMethodService,
  type RequestContext,
  RequestContextService,
  TransactionalConnection,
} from "@vendure/core";
import { Shop } from "sluice-client";
import { type Cart, CART_PREFIX, lastHold, lastItems, serves, SluiceCarts } from "./carts.js";
import { SluiceCart } from "./entities.js";
import { SluicePayments } from "./payments.js";

/** Stripe repeats a webhook for three days. */
const RETRIES_MS = 3 * 86_400_000;

type Exchange = ReturnType<typeof parseContext>;

interface StripeEvent {
  type?: string;
  data?: { object?: { id: string; amount_received: number; currency: string; metadata?: Record<string, string> } };
}

@Injectable()
export class SluiceStripe {
  constructor(
    private readonly connection: TransactionalConnection,
    private readonly contexts: RequestContextService,
    private readonly methods: PaymentMethodService,
    private readonly shop: Shop,
    private readonly carts: SluiceCarts,
    private readonly payments: SluicePayments,
  ) {}

  async webhook({ req, res }: Exchange, handle: () => Promise<unknown>): Promise<unknown> {
    const signature: string | undefined = req.get("Stripe-Signature");
    const event: StripeEvent = signature ? JSON.parse(String(req.body)) : {};
    const isSlow = event.type === "payment_intent.processing";
    const isAuthorised = event.type === "payment_intent.amount_capturable_updated";
    const intent = isSlow || isAuthorised || event.type === "payment_intent.succeeded" ? event.data?.object : undefined;
    const { channelToken, orderCode } = intent?.metadata ?? {};
    if (!signature || !intent || !channelToken || !orderCode) return handle();
    const outer = await this.contexts.create({ apiType: "admin", channelOrToken: channelToken });
    const method = await this.signingMethod(outer, signature, String(req.body));
    const known = method && (await this.findOrder(outer, orderCode));
    if (!known) return handle();
    if (isSlow) {
      await this.carts.locked(outer, known, (cart) => this.keepForDays(cart));
      return handle();
    }

    const charge = { transactionId: intent.id, order: { id: known.id } };
    const isStored = (ctx: RequestContext) => this.connection.getRepository(ctx, Payment).existsBy(charge);
    const isRepeat = await this.carts.locked(outer, known, async ({ ctx, row }) => {
      if (await isStored(ctx)) return true;
      row.payingUntil = new Date(Date.now() + RETRIES_MS);
      return false;
    });
    // Stripe's plug-in itself voids an authorisation that gets no order, and settles one that is captured.
    if (isRepeat === undefined || isAuthorised) return handle();
    if (await this.connection.getRepository(outer, Payment).existsBy({ ...charge, state: "Authorized" })) return handle();
    if (!isRepeat && known.code === orderCode) {
      await withoutResponse(res, handle).catch(async (error: unknown) => {
        if (!(await isStored(outer))) throw error;
      });
    }
    await this.carts.locked(outer, known, async ({ ctx, order, row }) => {
      if (await isStored(ctx)) return;
      const amount = intent.amount_received * (hasCents(intent.currency) ? 1 : 100);
      const payment = new Payment({ ...charge, method, amount, state: "Settled", metadata: {} });
      await this.connection.getRepository(ctx, Payment).save(payment);
      // This stores a missing row, through which the repair job finds the order.
      if (!row.id) row.channelId = ctx.channelId;
      if (!row.pending) await this.payments.cancel(ctx, order, `This order could not take the payment ${intent.id}.`);
    });
    return res.status(200).send("Ok");
  }

  private async keepForDays({ order, items, row }: Cart): Promise<void> {
    const { reference } = lastHold(row);
    if (!reference || !order.active || !serves(lastItems(row), items)) return;
    const kept = await this.shop.paying(reference, { slow: true });
    if (kept.kind === "kept") row.heldUntil = new Date(kept.deadlineMs);
  }

  /** The code of the payment method whose secret has signed the body. A replay is harmless. */
  private async signingMethod(ctx: RequestContext, header: string, body: string): Promise<string | undefined> {
    const fields = new URLSearchParams(header.replaceAll(",", "&"));
    const given = fields.getAll("v1").map((hex) => Uint8Array.from(Buffer.from(hex, "hex")));
    return (await this.methods.findAll(ctx)).items.find(({ handler }) => {
      const secret = handler.code === "stripe" && handler.args.find((it) => it.name === "webhookSecret")?.value;
      const due = secret && createHmac("sha256", secret).update(`${fields.get("t")}.${body}`).digest();
      return due && given.some((it) => it.length === due.length && timingSafeEqual(it, Uint8Array.from(due)));
    })?.code;
  }

  /** After a login, the guest's order is gone, and another one has its cart. */
  private async findOrder(ctx: RequestContext, code: string): Promise<Order | null> {
    const orders = this.connection.getRepository(ctx, Order);
    const channels = { id: ctx.channelId };
    const order = await orders.findOneBy({ code, channels });
    if (order) return order;
    const row = await this.connection.getRepository(ctx, SluiceCart).findOneBy({ key: CART_PREFIX + code });
    return row && orders.findOneBy({ id: row.orderId, channels });
  }
}

/** Stripe repeats a webhook only until it has a response. The plug-in reports its own errors with one. */
async function withoutResponse(response: Exchange["res"], handle: () => Promise<unknown>): Promise<void> {
  const send = response.send.bind(response);
  let hasFailed = false;
  response.send = () => {
    hasFailed ||= response.statusCode >= 500;
    return response;
  };
  await handle().finally(() => (response.send = send));
  if (hasFailed) throw new Error("The Stripe plug-in could not store the payment. Stripe will send it again.");
}

function hasCents(currency: string): boolean {
  return new Intl.NumberFormat("en", { style: "currency", currency }).resolvedOptions().maximumFractionDigits !== 0;
}
