// Gives the units of cancelled lines back, and finds where the orders and Sluice differ.

import { Injectable } from "@nestjs/common";
import { type ID, Logger, Order, type ProductVariant, type RequestContext, TransactionalConnection } from "@vendure/core";
import { Client, SluiceError } from "sluice-client";
import { LessThan } from "typeorm";
import { CART_PREFIX } from "./checkout.js";
import { SluiceSale } from "./entities.js";
import { keptUnits, SluiceStock, skuOf } from "./stock.js";

@Injectable()
export class SluiceRepair {
  constructor(
    private readonly connection: TransactionalConnection,
    private readonly client: Client,
    private readonly stock: SluiceStock,
  ) {}

  /** Safe at any time, also during a sale and beside another repair. Logs and returns its findings. */
  async repair(ctx: RequestContext, only?: { variants: ID[] }): Promise<string[]> {
    const all = await this.stock.variants(ctx);
    const findings: string[] = [];
    for (const variant of all.filter((it) => only?.variants.map(String).includes(String(it.id)) ?? true)) {
      const report = (finding: string) => findings.push(`${skuOf(variant)}: ${finding}`);
      await this.stock.name(ctx, variant, all);
      if (variant.customFields.sluiceDrop && !(await this.stock.isTracked(ctx, variant))) {
        report("nobody can buy it until Vendure tracks its inventory");
      }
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
    if (!only) findings.push(...(await this.paidWithoutSale(ctx)));
    for (const finding of findings) Logger.warn(finding, "Sluice");
    return findings;
  }

  /** Each unit has its own return, so it comes back once however the cancellations are split. */
  private async giveBack(ctx: RequestContext, variant: ProductVariant, report: (it: string) => void): Promise<void> {
    const items = [{ product: skuOf(variant), quantity: 1 }];
    for (const sale of (await this.stock.count(ctx, variant)).sales) {
      for (let returned = sale.returned + 1; returned <= sale.quantity - sale.kept; returned++) {
        const answer = await this.client.returnOnce(sale.hold, `${variant.id}-${returned}`, { items });
        if (!answer.ok) report(`Sluice has not taken back ${sale.hold}: ${answer.status}`);
        const sales = this.connection.getRepository(ctx, SluiceSale);
        await sales.update({ id: sale.id, returned: LessThan(returned) }, { returned });
      }
    }
  }

  private async compareSales(ctx: RequestContext, variant: ProductVariant, report: (it: string) => void): Promise<void> {
    const sku = skuOf(variant);
    const product = await this.client.showProduct(sku);
    if (!product) return;
    const before = (await this.stock.count(ctx, variant)).sales;
    const ordered = new Set(before.map((sale) => sale.hold));
    const listed = new Set<string>();
    const sales = this.connection.getRepository(ctx, SluiceSale);
    for await (const sold of this.client.listProductReservations(sku, { state: "confirmed" })) {
      const row = { hold: sold.order ?? sold.id, variantId: variant.id };
      listed.add(row.hold);
      if (ordered.has(row.hold) || Number(sold.returned) === sold.quantity || !row.hold.startsWith(CART_PREFIX)) continue;
      // This waits for the transaction of an order that is being placed.
      await sales.createQueryBuilder().insert().values({ ...row }).orIgnore().updateEntity(false).execute();
      if ((await sales.findOneBy(row))?.orderId === null) {
        const answer = await this.client.returnOnce(row.hold, "no-order");
        report(`${row.hold} was sold without an order; its return: ${answer.status}`);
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

  /** Vendure keeps a payment if the order cannot be placed afterwards. */
  private async paidWithoutSale(ctx: RequestContext): Promise<string[]> {
    const orders = await this.connection
      .getRepository(ctx, Order)
      .createQueryBuilder("order")
      .innerJoin("order.payments", "payment", "payment.state IN ('Authorized', 'Settled')")
      .innerJoin("order.lines", "line")
      .innerJoin("line.productVariant", "variant")
      .where({ state: "ArrangingPayment" })
      .andWhere("variant.customFields.sluiceDrop = true")
      .getMany();
    return orders.map(({ code }) => `the order ${code} has a payment, but no sale: place it, or refund it`);
  }
}
