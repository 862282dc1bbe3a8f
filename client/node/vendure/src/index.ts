// The plug-in. It lets Sluice decide who gets the scarce products of a Vendure shop.

import type { OnApplicationBootstrap, OnApplicationShutdown } from "@nestjs/common";
import { APP_INTERCEPTOR } from "@nestjs/core";
import {
  type CustomFieldConfig,
  EventBus,
  type ID,
  LanguageCode,
  Logger,
  PluginCommonModule,
  ProductVariantEvent,
  type RequestContext,
  ScheduledTask,
  StockMovementEvent,
  VendurePlugin,
} from "@vendure/core";
import { Client, type ClientOptions } from "sluice-client";
import { SluiceCheckout } from "./checkout.js";
import { SluiceCart, SluiceSale } from "./entities.js";
import { PAYMENT_MS, SluiceInterceptor } from "./interceptor.js";
import { SluiceRepair } from "./repair.js";
import { SluiceStock } from "./stock.js";
import { addStrategies } from "./strategies.js";

export { SluiceRepair };

export interface SluiceOptions extends ClientOptions {
  /** The URLs of the HTTP ports, with commas between them. */
  nodes: string;
  /** For how long a hold is extended before a payment. Default: 15 minutes. */
  paymentMs?: number;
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
  providers: [
    { provide: Client, useFactory: () => new Client(options.nodes, options) },
    { provide: PAYMENT_MS, useFactory: () => options.paymentMs ?? 900_000 },
    { provide: APP_INTERCEPTOR, useClass: SluiceInterceptor },
    SluiceCheckout,
    SluiceRepair,
    SluiceStock,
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
    addStrategies(config);
    return config;
  },
})
export class SluicePlugin implements OnApplicationBootstrap, OnApplicationShutdown {
  static init(chosen: SluiceOptions): typeof SluicePlugin {
    options = chosen;
    return SluicePlugin;
  }

  constructor(
    private readonly events: EventBus,
    private readonly repair: SluiceRepair,
    private readonly client: Client,
  ) {}

  /** These events follow their commits. If a process ends first, the repair job catches up. */
  onApplicationBootstrap(): void {
    this.events.ofType(ProductVariantEvent).subscribe(({ ctx, entity }) => this.follow(ctx, entity.map((it) => it.id)));
    this.events.ofType(StockMovementEvent).subscribe(({ ctx, stockMovements, type }) => {
      const isOrder = ["ALLOCATION", "SALE"].includes(type);
      if (!isOrder) this.follow(ctx, stockMovements.map((it) => it.productVariant.id));
    });
  }

  onApplicationShutdown(): void {
    this.client.close();
  }

  private follow(ctx: RequestContext, variants: ID[]): void {
    this.repair.repair(ctx, { variants }).catch((error: unknown) => Logger.error(String(error), "Sluice"));
  }
}
