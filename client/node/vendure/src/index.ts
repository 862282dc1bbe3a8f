// The plug-in. It lets Sluice decide who gets the scarce products of a Vendure shop.

import type { OnApplicationBootstrap, OnApplicationShutdown } from "@nestjs/common";
import { APP_INTERCEPTOR } from "@nestjs/core";
import {
  ConfigService,
  type CustomFieldConfig,
  EventBus,
  GlobalSettingsEvent,
  type ID,
  LanguageCode,
  Logger,
  LoginEvent,
  OrderEvent,
  OrderLineEvent,
  PluginCommonModule,
  ProductVariantEvent,
  type RequestContext,
  ScheduledTask,
  StockLocationEvent,
  StockMovementEvent,
  UserInputError,
  VendurePlugin,
} from "@vendure/core";
import { Client, type ClientOptions, Shop } from "sluice-client";
import { SluiceAvailability } from "./availability.js";
import { SluiceCarts } from "./carts.js";
import { PAYMENT_MS, SluiceCheckout } from "./checkout.js";
import { addDealField } from "./deals.js";
import { SluiceCart, SluiceSale } from "./entities.js";
import { ADMIN_FIELDS, SHOP_FIELDS, SluiceLineFields, SluiceOrderFields, SluiceVariantFields } from "./fields.js";
import { PAYMENT_MUTATIONS, SluiceInterceptor } from "./interceptor.js";
import { unsupported } from "./messages.js";
import { SluicePayments } from "./payments.js";
import { SluiceRepair } from "./repair.js";
import { SluiceSettling } from "./settling.js";
import { SluiceStock } from "./stock.js";
import { addStrategies, CartShrinksEvent, decideLast } from "./strategies.js";
import { SluiceStripe } from "./stripe.js";

export { SluiceRepair };

export interface SluiceOptions extends ClientOptions {
  /** The URLs of the HTTP ports, with commas between them. */
  nodes: string;
  /** Gives order lines the custom field `sluiceDeal`, with which they ask for the deal of a drop. */
  deals?: boolean;
  /** For how long a hold is extended before a payment. Default: as long as its drop allows. */
  paymentMs?: number;
  /** Further mutations of the shop's API that begin a payment. All named `create…PaymentIntent` do. */
  paymentMutations?: string[];
  /** When the repair job runs, as a cron expression. Default: every 30 seconds. */
  repairSchedule?: string;
}

const label = (value: string) => [{ languageCode: LanguageCode.en, value }];

const FIELDS: CustomFieldConfig[] = [
  { name: "sluiceDrop", type: "boolean", defaultValue: false, public: false, label: label("Sell through Sluice") },
  { name: "sluiceSku", type: "string", readonly: true, public: false, label: label("Name in Sluice") },
  { name: "sluiceStock", type: "string", readonly: true, public: false, label: label("Stock in Sluice") },
];

let options: SluiceOptions;

@VendurePlugin({
  compatibility: "^3.7.0",
  imports: [PluginCommonModule],
  entities: [SluiceCart, SluiceSale],
  adminApiExtensions: { schema: ADMIN_FIELDS, resolvers: [SluiceLineFields] },
  shopApiExtensions: { schema: SHOP_FIELDS, resolvers: [SluiceLineFields, SluiceOrderFields, SluiceVariantFields] },
  providers: [
    { provide: Client, useFactory: () => new Client(options.nodes, options) },
    { provide: Shop, useFactory: (client: Client) => new Shop(client), inject: [Client] },
    { provide: PAYMENT_MS, useFactory: () => options.paymentMs ?? null },
    { provide: PAYMENT_MUTATIONS, useFactory: () => options.paymentMutations ?? [] },
    { provide: APP_INTERCEPTOR, useClass: SluiceInterceptor },
    SluiceAvailability,
    SluiceCarts,
    SluiceCheckout,
    SluicePayments,
    SluiceRepair,
    SluiceSettling,
    SluiceStock,
    SluiceStripe,
  ],
  configuration(config) {
    config.customFields.ProductVariant.push(...FIELDS);
    config.schedulerOptions.tasks.push(
      new ScheduledTask({
        id: "sluice-repair",
        description: "Makes Sluice agree with the orders and the stock",
        schedule: options.repairSchedule ?? "*/30 * * * * *",
        execute: async ({ injector, scheduledContext }) => ({
          findings: await injector.get(SluiceRepair).repair(scheduledContext),
        }),
      }),
    );
    if (unsupported(config.dbConnectionOptions)) return config;
    addStrategies(config);
    if (options.deals) addDealField(config);
    return config;
  },
})
export class SluicePlugin implements OnApplicationBootstrap, OnApplicationShutdown {
  static init(chosen: SluiceOptions): typeof SluicePlugin {
    options = chosen;
    return SluicePlugin;
  }

  constructor(
    private readonly config: ConfigService,
    private readonly events: EventBus,
    private readonly client: Client,
    private readonly carts: SluiceCarts,
    private readonly repair: SluiceRepair,
  ) {}

  onApplicationBootstrap(): void {
    const { events } = this;
    const obstacle = unsupported(this.config.dbConnectionOptions);
    if (obstacle) {
      const handler = ({ type, entity }: ProductVariantEvent) => {
        if (type !== "deleted" && entity.some((it) => it.customFields.sluiceDrop)) throw new UserInputError(obstacle);
      };
      return events.registerBlockingEventHandler({ event: ProductVariantEvent, id: "sluice", handler });
    }
    decideLast(this.config.orderOptions.process);

    // These events follow their commits. If a process ends first, the repair job catches up.
    const follow = (ctx: RequestContext, variants?: ID[]) => detach(this.repair.repair(ctx, variants && { variants }));
    events.ofType(GlobalSettingsEvent).subscribe(({ ctx }) => follow(ctx));
    events.ofType(StockLocationEvent).subscribe(({ ctx }) => follow(ctx));
    events.ofType(ProductVariantEvent).subscribe(({ ctx, entity }) => follow(ctx, entity.map((it) => it.id)));
    events.ofType(StockMovementEvent).subscribe(({ ctx, stockMovements, type }) => {
      if (!["ALLOCATION", "SALE"].includes(type)) follow(ctx, stockMovements.map((it) => it.productVariant.id));
    });
    events.ofType(OrderLineEvent).subscribe(({ ctx, order, orderLine }) => {
      if (order.orderPlacedAt) follow(ctx, [orderLine.productVariantId]);
      else detach(this.carts.shrink(ctx, order));
    });
    events.ofType(CartShrinksEvent).subscribe(({ ctx, order }) => detach(this.carts.shrink(ctx, order)));
    events.ofType(OrderEvent).subscribe(({ ctx, entity, type }) => {
      if (type === "deleted") detach(this.carts.shrink(ctx, entity));
    });
    events.ofType(LoginEvent).subscribe(({ ctx }) => {
      if (ctx.session?.activeOrderId) detach(this.carts.releaseAbandoned(ctx, ctx.session.activeOrderId));
    });
  }

  onApplicationShutdown(): void {
    this.client.close();
  }
}

function detach(work: Promise<unknown>): void {
  work.catch((error: unknown) => Logger.error(String(error), "Sluice"));
}
