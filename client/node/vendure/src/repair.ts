// Gives the units of cancelled lines back, and finds where the orders and Sluice differ.

import { Injectable } from "@nestjs/common";
import { type ID, Logger, Order, type ProductVariant, type RequestContext, TransactionalConnection } from "@vendure/core";
import { Client, Shop, SluiceError } from "sluice-client";
import { LessThan, Like } from "typeorm";
import { CART_PREFIX, cartOf, firstCartOf, NO_ORDER, SluiceCarts, userOf } from "./carts.js";
import { SluiceCart, SluiceSale } from "./entities.js";
import { asUnavailable, unsupported } from "./messages.js";
import { SluicePayments } from "./payments.js";
import { NO_PAYMENT } from "./settling.js";
import { keptUnits, SluiceStock, skuOf } from "./stock.js";

type Report = (finding: string) => void;

@Injectable()
export class SluiceRepair {
  constructor(
    private readonly connection: TransactionalConnection,
    private readonly client: Client,
    private readonly shop: Shop,
    private readonly carts: SluiceCarts,
    private readonly stock: SluiceStock,
    private readonly payments: SluicePayments,
  ) {}

  /** Safe at any time, also during a sale and beside another repair. Logs and returns its findings. */
  async repair(ctx: RequestContext, only?: { variants: ID[] }): Promise<string[]> {
    const all = await this.stock.variants(ctx);
    const findings: string[] = [];
    const obstacle = unsupported(this.connection.rawConnection.options);
    if (!only && !obstacle) await this.payments.finish(ctx, "keep");
    for (const variant of all.filter((it) => only?.variants.map(String).includes(String(it.id)) ?? true)) {
      const report = (finding: string) => findings.push(`${skuOf(variant)}: ${finding}`);
      if (variant.customFields.sluiceDrop && (obstacle || !(await this.stock.isDrop(ctx.copy(), variant)))) {
        report(obstacle ?? "it sells without Sluice until Vendure tracks its inventory");
      }
      if (obstacle) continue;
      await this.stock.name(ctx, variant, all);
      try {
        await this.giveBack(ctx, variant, report);
        if (!only) await this.compareSales(ctx, variant, report);
        const missing = await this.stock.follow(ctx, variant);
        if (missing > 0) report(`Vendure lacks ${missing} units that are held or sold`);
      } catch (error) {
        if (!(error instanceof SluiceError)) throw error;
        report(`not checked: ${error.message}`);
      }
    }
    if (!only && !obstacle) {
      // Only now does Sluice have all the units that a paid order could get.
      await this.payments.finish(ctx, "cancel");
      findings.push(...(await this.payments.report(ctx)));
      await this.payments.announceSlow(ctx).catch(asUnavailable);
    }
    for (const finding of findings) Logger.warn(finding, "Sluice");
    return findings;
  }

  /** Each unit has its own return, so it comes back once however the cancellations are split. */
  private async giveBack(ctx: RequestContext, variant: ProductVariant, report: Report): Promise<void> {
    const items = [{ product: skuOf(variant), quantity: 1 }];
    for (const sale of (await this.stock.count(ctx, variant)).sales) {
      const isUnpaid = sale.returned + sale.kept < sale.quantity && (await this.payments.isCancelledUnpaid(ctx, sale.orderId!));
      if (isUnpaid) await this.carts.failPayment(sale.hold);
      for (let returned = sale.returned + 1; returned <= sale.quantity - sale.kept; returned++) {
        const key = `${variant.id}-${returned}`;
        let answer = await this.client.returnOnce(sale.hold, key, { items });
        // After the return period, Sluice needs the buyer.
        if (answer.status === "folded") {
          const order = await this.connection.getRepository(ctx, Order).findOneBy({ id: sale.orderId! });
          answer = await this.client.returnOnce(sale.hold, key, { items, user: order ? userOf(order) : "deleted" });
        }
        const isBack = answer.ok || (isUnpaid && answer.status === "not_sold");
        if (!isBack) report(`Sluice has not taken back ${sale.hold}: ${answer.status}`);
        const sales = this.connection.getRepository(ctx, SluiceSale);
        await sales.update({ id: sale.id, returned: LessThan(returned) }, { returned });
      }
    }
  }

  private async compareSales(ctx: RequestContext, variant: ProductVariant, report: Report): Promise<void> {
    const sku = skuOf(variant);
    const product = await this.client.showProduct(sku);
    if (!product) return;
    const before = (await this.stock.count(ctx, variant)).sales;
    const ordered = new Set(before.map((sale) => sale.hold));
    const listed = new Set<string>();
    for await (const sold of this.client.listProductReservations(sku, { state: "confirmed" })) {
      const hold = sold.order ?? sold.id;
      listed.add(hold);
      if (ordered.has(hold) || Number(sold.returned) === sold.quantity || !hold.startsWith(CART_PREFIX)) continue;
      if (await this.disown(ctx, hold, variant.id)) {
        const cart = await this.shop.show(cartOf(hold));
        const status = (await this.carts.failPayment(hold)) ? "done" : (await this.client.returnOnce(hold, NO_ORDER)).status;
        report(`${hold} was sold without an order; its return: ${status}`);
        const payment = cart.kind === "paid_cart" && cart.payment;
        if (payment && !payment.startsWith(NO_PAYMENT)) report(`the payment ${payment} has no order: look for it at your provider`);
      }
    }

    const sold = [product, await this.client.showProduct(sku)].map((it) => Number(it?.sold));
    const kept = [before, (await this.stock.count(ctx, variant)).sales].map(keptUnits);
    const extra = Math.min(...sold) - Math.max(...kept);
    if (extra > 0) report(`Sluice has sold ${extra} units that no order has`);
    const lost = Math.min(...kept) - Math.max(...sold);
    if (lost > 0) {
      const orders = before.filter((sale) => sale.kept > 0 && !listed.has(sale.hold)).sort((a, b) => +a.createdAt - +b.createdAt);
      report(`Sluice has no sale for ${lost} ordered units; see the orders with the ids ${orders.slice(-lost).map((it) => it.orderId).join(", ")}`);
    }
  }

  /** Whether a sale has no order, and can never get one. It waits for orders that are being placed. */
  private disown(outer: RequestContext, hold: string, variantId: ID): Promise<boolean> {
    return this.connection.withTransaction(outer, async (ctx) => {
      await this.stock.lock(ctx, [variantId]);
      const sales = this.connection.getRepository(ctx, SluiceSale);
      const known = await sales.findOneBy({ hold, variantId });
      if (known) return known.orderId === null;
      const key = firstCartOf(cartOf(hold));
      const carts = await this.connection.getRepository(ctx, SluiceCart).findBy([{ key }, { hold: Like(`${key}%`) }]);
      if (carts.some((it) => it.pending || (it.payingUntil && it.payingUntil > new Date()))) return false;
      await sales.insert({ hold, variantId });
      return true;
    });
  }
}
