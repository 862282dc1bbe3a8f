// What a shop's own code does through Vendure's services.

const vendure = require("@vendure/core");
const { SluiceRepair } = require("sluice-vendure");

const all = (app, ctx, entity) => app.get(vendure.TransactionalConnection).getRepository(ctx, entity).find();

exports.repair = (app, ctx) => app.get(SluiceRepair).repair(ctx);

exports.addChannel = async (app, ctx, token) => {
  const channels = app.get(vendure.ChannelService);
  const [zone] = await all(app, ctx, vendure.Zone);
  const zones = { defaultTaxZoneId: zone.id, defaultShippingZoneId: zone.id };
  const terms = { defaultLanguageCode: "en", defaultCurrencyCode: "USD", pricesIncludeTax: false };
  const channel = await channels.create(ctx, { code: token, token, ...zones, ...terms });
  for (const entity of [vendure.Role, vendure.PaymentMethod, vendure.ShippingMethod, vendure.StockLocation]) {
    for (const { id } of await all(app, ctx, entity)) await channels.assignToChannels(ctx, entity, id, [channel.id]);
  }
};

/** Only the default channel sells these units. */
exports.stockElsewhere = async (app, _ctx, variant, stockOnHand) => {
  const ctx = await app.get(vendure.RequestContextService).create({ apiType: "admin" });
  const { id } = await app.get(vendure.StockLocationService).create(ctx, { name: "Elsewhere" });
  await app.get(vendure.StockMovementService).adjustProductVariantStock(ctx, variant, [{ stockLocationId: id, stockOnHand }]);
};

exports.create = async (app, ctx, sku, stockOnHand, sluiceDrop, name = sku) => {
  const translations = [{ languageCode: "en", name, slug: sku, description: "" }];
  const product = await app.get(vendure.ProductService).create(ctx, { translations });
  const variant = { productId: product.id, sku, price: 1000, stockOnHand, translations, customFields: { sluiceDrop } };
  await app.get(vendure.ProductVariantService).create(ctx, [variant]);
};

exports.register = async (app, ctx, firstName) => {
  const customer = { emailAddress: `${firstName}@example.org`, firstName, lastName: "L" };
  await app.get(vendure.CustomerService).create(ctx, customer, "secret");
};

exports.importProduct = async (app, ctx, sku, units, isDrop) => {
  const empty = "description,assets,facets,optionGroups,optionValues,variantAssets,variantFacets";
  const header = `name,slug,sku,price,taxCategory,stockOnHand,trackInventory,variant:sluiceDrop,${empty}`;
  const row = `${sku},${sku.toLowerCase()},${sku},10,Standard,${units},true,${isDrop},,,,,,,`;
  const { errors } = await app.get(vendure.Importer).parseAndImport(`${header}\n${row}`, ctx).toPromise();
  if (errors.length > 0) throw new Error(errors.join());
};

/** This publishes no event. */
exports.importStock = async (app, ctx, variant, change) => {
  const { id } = await app.get(vendure.StockLocationService).defaultStockLocation(ctx);
  await app.get(vendure.StockLevelService).updateStockOnHandForLocation(ctx, variant, id, change);
};

/** As the webhook of any payment plug-in does it. */
function pay(app, outer, orderId, transactionId) {
  const orders = app.get(vendure.OrderService);
  return app.get(vendure.TransactionalConnection).withTransaction(outer, async (ctx) => {
    const order = await orders.findOne(ctx, orderId);
    const arranged = order.state === "ArrangingPayment" ? order : await orders.transitionToState(ctx, orderId, "ArrangingPayment");
    if (arranged.errorCode) return arranged.transitionError;
    const paid = await orders.addManualPaymentToOrder(ctx, { orderId, method: "card", transactionId, metadata: {} });
    return paid.errorCode ?? paid.state;
  });
}

exports.payAtOnce = (app, ctx, order, ...payments) =>
  Promise.all(payments.map((payment) => pay(app, ctx, order, payment).catch(String)));

exports.order = async (app, ctx, variant, quantity) => {
  const orders = app.get(vendure.OrderService);
  const { id } = await orders.create(ctx);
  const added = await orders.addItemToOrder(ctx, id, variant, quantity).catch((error) => ({ errorCode: error.code }));
  if (added.errorCode) return added.errorCode;
  const till = { emailAddress: "till@example.org", firstName: "", lastName: "" };
  await orders.addCustomerToOrder(ctx, id, await app.get(vendure.CustomerService).createOrUpdate(ctx, till));
  const [shipping] = await all(app, ctx, vendure.ShippingMethod);
  await orders.setShippingMethod(ctx, id, [shipping.id]);
  return pay(app, ctx, id, "cash");
};
