// Do not edit. This command writes the file:
// SLUICE_RECORD=1 cargo test --workspace --test command_line console_types::
/* oxlint-disable max-lines -- this is a generated table */

export type AgedReportedFunnel = {
  source: string;
  stages: Array<ReportedStage>;
  age_ms: number;
};

export type AgedReportedReconciliation = {
  source: string;
  result: ReportedResult;
  differences: number;
  sequence: number | null;
  detail: string | null;
  age_ms: number;
};

export type BanListPage = {
  bans: Array<BannedCustomer>;
  next: string | null;
  now_ms: number;
};

export type BanReasonChoice = {
  code: number;
  words: string;
};

export type BannedCustomer = {
  customer: string;
  reason: number;
  since_ms: number;
  until_ms: number | null;
};

export type BookRow = {
  kind: string;
  time_ms: number | null;
  payment: string;
  reference: string;
  order: string;
  customer: string;
  goods: string;
  sold: number;
  back: number;
  remark: string;
};

export type BookSums = {
  sales: RowSum;
  returns: RowSum;
  failed_payments: RowSum;
  refunds: number;
  in_results: number | null;
};

export type BooksPart = {
  rows: Array<BookRow>;
  csv: string;
  row_count: number;
  sums: BookSums;
  is_drop: boolean;
  next: [number, number, number, boolean] | null;
};

export type CheckedDrop = {
  problems: Array<ReviewProblem>;
};

export type ClusterStatus = {
  cluster: string;
  node: number;
  term: number;
  leader: number;
  commit: number;
  applied: number;
  membership_changing: boolean;
  members: Array<MemberStatus>;
  removed: Array<number>;
};

export type ConnectionStats = {
  open: number;
  accepted: number;
  refused: number;
  deferred_requests: number;
  frames: number;
  items: number;
};

export type ConsoleError = {
  code: string;
  error: string;
  field: Array<string>;
};

export type CustomerPage = {
  ban: string | null;
  orders: Array<ToldOrder>;
  payments: Array<ToldPayment>;
  moved_carts: Array<RelatedOrder>;
  waiting: Array<ToldStay>;
  waiting_carts: Array<string>;
  refusals: Array<ToldRefusal>;
  gaps: Array<string>;
  now_ms: number;
  number: string;
  is_forgotten: boolean;
  return_id: string;
};

export type Doubt = {
  code: DoubtKind;
  text: string;
  consent: string;
  lost_units: number;
};

export type DoubtKind = "undated" | "sold" | "correction" | "loss" | "column" | "sum" | "total" | "new_sku" | "repeat" | "on_sale" | "offers";

export type DropForm = {
  drop: string;
  title?: string;
  time_zone: string;
  opens?: string;
  closes?: string;
  slots?: Array<string>;
  skip?: Array<string>;
  usual_orders?: string;
  keep_back?: string;
  on_sale_before?: string;
  quota?: string;
  presale?: string;
  unpaid_holds?: string;
  payment_hold?: string;
  slow_payment_hold?: string;
  keep_results?: string;
  limit?: string;
  limit_in_all_slots?: string;
  key_limits?: Record<string, {
    limit?: string;
    required?: string;
    keep_count?: string;
    all_slots?: string;
    renews?: string;
    renews_at?: string;
    time_zone?: string;
  }>;
  needs_ticket?: string;
  user_rate?: string;
  drop_rate?: string;
  products?: Record<string, {
    title?: string;
    quota?: string;
    presale?: string;
    stock?: string;
    limit?: string;
    hold?: string;
    late_confirms?: string;
    opens_after?: string;
    closes_after?: string;
    contains?: Record<string, string>;
    tiers?: Record<string, {
      early?: string;
      limit?: string;
      set_aside?: string;
      set_aside_for?: string;
    }>;
  }>;
  capacities?: Record<string, Record<string, string>>;
  waiting_room?: {
    rate?: string;
    wave?: string;
    ticket_time?: string;
    turn?: string;
    login?: string;
    captcha?: string;
    lots_per_address?: string;
    absence?: string;
    list_opens?: string;
    list_closes?: string;
    beacon?: string;
    beacon_round?: string;
    beacon_time?: string;
    beacon_period?: string;
    wait_for_beacon?: string;
  };
  waiting_list?: {
    size?: string;
    answer_time?: string;
    raffle_opens?: string;
    raffle_closes?: string;
    beacon?: string;
    beacon_round?: string;
    beacon_time?: string;
    beacon_period?: string;
    wait_for_beacon?: string;
    form?: string;
  };
};

export type DropList = {
  drops: Array<DropOverview>;
  next: number | null;
};

export type DropOverview = {
  sale: string;
  title: string | null;
  has_usual_orders: boolean;
  keeps_back: boolean;
  shared_quota: number | null;
  binds: Array<string>;
  is_drop: boolean;
  has_slots: boolean;
  has_early_entries: boolean;
  slots: Array<string>;
  zone: string | null;
  revision: number;
  state: ShownState;
  pause_message: string | null;
  slot_ms: number | null;
  presale_ms: number | null;
  opens_ms: number | null;
  closes_ms: number | null;
  next_ms: number | null;
  trial: RoundRow | null;
  now_ms: number;
  limit: number;
  products: number;
  is_over: boolean;
  is_unlimited: boolean;
  free: number;
  left: number | null;
  held: number;
  sold: number;
  returned: number;
};

export type DropRates = {
  sale: string;
  has_ended: boolean;
  opens_ms: number | null;
  needs_ticket: boolean;
  user_rate: string;
  sale_rate: string;
  room: RoomFlow | null;
};

export type EditList = {
  edits: Array<EditRow>;
  forgotten: number;
  zone: string;
};

export type EditRow = {
  time_ms: number;
  author: string | null;
  changes: Array<[string, string]>;
};

export type EventStats = {
  last_ledger_sequence: number;
  first_sequence: number;
  last_sequence: number;
  missing_events: number;
  lost_events: number;
  disk_bytes: number;
  written_bytes: number;
  write_calls: number;
  syncs: LatencyQuantiles;
  delivered_events: number;
  reads: number;
  reads_failed: number;
};

export type ExportedDrop = {
  file: string;
};

export type FiguresReply = {
  node: number;
  account: string;
  may_read: boolean;
  may_operate: boolean;
  leader_error: string | null;
  figures: NodeFigures;
};

export type FoundNames = {
  names: Array<string>;
  has_more: boolean;
  has_forgotten: boolean;
};

export type FoundStory = {
  is_found: boolean;
  customer: string | null;
  order: string | null;
  story: CustomerPage | null;
  payments: Array<ToldPayment>;
  paragraphs: Array<[string, Array<string>]>;
};

export type GroupResult = {
  tier: number;
  are_resellers: boolean;
  customers: number;
  winners: number;
  units: number;
  most_units: number;
  wait_median_ms: number | null;
  wait_longest_ms: number | null;
};

export type GroupStats = {
  group: string;
  cursor: number;
  lag: number;
  oldest_unacknowledged_seconds: number;
  acknowledged_per_second: number;
  failed_deliveries: number;
  dead_letters: number;
  members: number;
  is_late: boolean;
  stops_reservations: boolean;
};

export type HelpDone = object;

export type HoldAgeRange = {
  up_to_ms: number | null;
  holds: number;
};

export type HoldLimit = {
  deadline_ms: number;
  latest_ms: number;
};

export type LastRehearsal = {
  run: RehearsalRun | null;
  is_outdated: boolean;
  customers_max: number;
};

export type LatencyQuantiles = {
  count: number;
  p50_seconds: number;
  p99_seconds: number;
  p999_seconds: number;
  max_seconds: number;
};

export type LatencyStats = {
  request: LatencyQuantiles;
  log_persist: LatencyQuantiles;
  fsync: LatencyQuantiles;
};

export type LedgerStats = {
  index: number;
  applied_index: number;
  lag_seconds: number;
  clock_offset_seconds: number;
  restore_steps_left: number;
  missing_from_seconds: number;
  unknown_payments: number;
  unread_offers: number;
  undrawn_raffles: number;
  backup_lag_entries: number | null;
  warning: string | null;
  products: number;
  records: number;
  sales: number;
  bans: number;
  stock: number;
  free: number;
  held: number;
  sold: number;
  shortfall: number;
  conservation_error: number;
  memory_bytes: number;
};

export type LoadedDrop = {
  form: DropForm;
  has_ended: boolean;
};

export type LogStats = {
  first_index: number;
  last_index: number;
  disk_bytes: number;
  disk_free_bytes: number;
  batch_items_mean: number;
  snapshots: number;
  snapshot_bytes: number;
  snapshot_index: number;
};

export type MemberProgress = {
  match_index: number;
  lag_entries: number;
  replication_state: string;
  ms_since_contact: number | null;
  snapshot_sent: number;
  snapshot_len: number;
};

export type MemberStatus = {
  node: number;
  role: string;
  is_leader: boolean;
  peer_address: string | null;
  client_address: string | null;
  connected: boolean;
  connection_error: string;
  dropped_messages: number;
  progress: MemberProgress | null;
};

export type NewProductLimit = {
  limit: number;
};

export type NodeFigures = {
  time_ms: number;
  started_seconds: number;
  latency_buckets: Array<[number, number]>;
  stats: Stats;
};

export type NodeStats = {
  version: string;
  cluster: string;
  node: number;
  condition: string;
  reason: string;
  role: string;
  term: number;
  leader: number;
  reload_errors: number;
  memory_limit_bytes: number;
  memory_fill_ratio: number;
};

export type OrderListCursor = {
  product: string;
  row: number;
};

export type OrderListPart = {
  rows: Array<OrderListRow>;
  next: OrderListCursor | null;
  is_complete: boolean;
  is_drop: boolean;
  forgotten_before_ms: number;
};

export type OrderListRow = {
  order: string;
  customer: string;
  product: string;
  units: number;
  payment: string | null;
  remarks: Array<string>;
  is_in_bundle: boolean;
  time_ms: number;
};

export type OrderOwner = {
  customer: string;
  order: string;
  was_refused: boolean;
};

export type PreparedStockEdit = {
  edit: StockEdit;
  doubts: Array<Doubt>;
};

export type ProductCursor = {
  rank: number;
  number: string | null;
};

export type ProductCurve = {
  product: string;
  title: string | null;
  sold: Array<number>;
};

export type ProductListPage = {
  products: Array<StockedProduct>;
  next: ProductCursor | null;
  is_partial: boolean;
  totals: ShopTotals;
};

export type ProductResult = {
  product: string;
  sold: number;
  left: number | null;
  sold_out_after_ms: number | null;
};

export type PurchaseExplanation = {
  can_buy: boolean;
  unchecked_keys: Array<string>;
  answer: string;
  obstacles: Array<string>;
  orders: Array<string>;
  remarks: Array<string>;
  refusals: Array<string>;
  time_ms: number;
};

export type RateListPage = {
  drops: Array<DropRates>;
  next: number | null;
};

export type RateStats = {
  answers_per_second: number;
  reserved_per_second: number;
  refused_per_second: number;
  limited_per_second: number;
};

export type RatesEditResult = object;

export type RefusedFigures = {
  all: number;
  by_status: Record<string, number>;
  since_ms: number | null;
};

export type RehearsalDigest = {
  findings: Array<[string, string]>;
  notes: Array<string>;
  groups: Array<GroupResult>;
  rounds: Array<RoundResult>;
  products: Array<ProductResult>;
  without_purchase: Array<[string, number]>;
};

export type RehearsalRun = {
  sale: string;
  started_ms: number;
  progress: RehearsalState;
};

export type RehearsalState = {
  state: "running";
  minutes: number;
  finished: number;
} | {
  state: "finished";
} & RehearsalDigest | {
  state: "stopped";
  cause: string;
};

export type RelatedOrder = {
  words: string;
  order: string;
};

export type ReplicationStats = {
  apply_lag: number;
  read_indexes: LatencyQuantiles;
  snapshots_sent: number;
  snapshot_sends_failed: number;
  snapshots_received: number;
  digests_compared: number;
  digest_mismatches: number;
};

export type Replies = {
  session: StaffSession;
  drops: DropList;
  steer: SteeredDrop;
  "drop-form": LoadedDrop;
  "drop-file": ExportedDrop;
  upload: UploadPreview;
  plan: ReviewedPlan;
  save: SavedDrop;
  results: ShownResults;
  check: CheckedDrop;
  shelves: ShelfList;
  winners: WinnerRows;
  slots: SlotList;
  edits: EditList;
  rehearse: RehearsalRun;
  rehearsal: LastRehearsal;
  orders: OrderListPart;
  books: BooksPart;
  "waiting-carts": WaitingCartRows;
  titles: TitleList;
  search: SearchResults;
  story: FoundStory;
  customer: CustomerPage;
  order: OrderOwner;
  explain: PurchaseExplanation;
  "hold-limit": HoldLimit;
  help: HelpDone;
  bans: BanListPage;
  "unknown-payments": UndecidedPayments;
  products: ProductListPage;
  stock: StockedProduct;
  rates: RateListPage;
  "prepare-stock": PreparedStockEdit;
  "change-stock": StockEditResult;
  "stock-sheet": SheetEffect;
  "product-limit": NewProductLimit;
  "outside-drops": null;
  "ticket-key": null;
  "change-rates": RatesEditResult;
};

export type ReportedResult = "equal" | "different" | "failed";

export type ReportedStage = {
  name: string;
  count: number;
};

export type ResultRow = {
  product: string;
  is_capacity: boolean;
  free: number | null;
  binds: Array<string>;
  held: number;
  sold: number;
  returned: number;
  sold_out_after_ms: number | null;
};

export type ReviewBlock = {
  subjects: Array<string>;
  texts: Array<string>;
};

export type ReviewProblem = {
  is_error: boolean;
  code: string;
  text: string;
  products: Array<string>;
};

export type ReviewedPlan = {
  planned: string;
  current: DropForm | null;
  opens_now: boolean;
  closes_now: boolean;
  effects: Array<string>;
  doubts: Array<Doubt>;
  changes: Array<ReviewBlock>;
  notes: Array<ReviewBlock>;
  warnings: Array<ReviewBlock>;
  obstacles: Array<ReviewBlock>;
  problems: Array<ReviewProblem>;
};

export type RoomFigures = {
  phase: string;
  rate_per_minute: number;
  joined: number;
  waiting: number;
  admitted: number;
  ordering: number;
  ordered: number;
};

export type RoomFlow = {
  phase: string;
  rate_per_minute: number;
  waiting: number;
  admitted: number;
  ordered: number;
};

export type RoundResult = {
  opens_ms: number;
  units: number;
  sold: number;
  left: number;
};

export type RoundRow = {
  state: ShownState;
  slot_ms: number;
  is_trial: boolean;
  opens_ms: number | null;
  closes_ms: number | null;
  held: number;
  sold: number;
  returned: number;
};

export type RowSum = {
  rows: number;
  units: number;
};

export type SalesCourse = {
  from_ms: number;
  step_ms: number;
  last_cart_ms: number;
  last_payment_ms: number;
  lacks_carts: boolean;
  carted: number;
  paid: number;
  sold: Array<number>;
  curves: Array<ProductCurve>;
};

export type SavedDrop = object;

export type SearchResults = {
  customers: FoundNames;
  orders: FoundNames;
  products: FoundNames;
  payments: Array<ToldPayment>;
  forgotten: string | null;
  has_index: boolean;
  is_current: boolean;
};

export type ServiceFinding = {
  code: string;
  is_problem: boolean;
  message: string;
};

export type ServiceStats = {
  kind: string;
  group: string;
  host: string;
  state: string;
  is_up: boolean;
  certificate_until_ms: number | null;
  backup_age_ms: number | null;
  findings: Array<ServiceFinding>;
};

export type SharedTier = {
  tier: number;
  early_ms: number;
  limit: number;
  set_aside: number;
  set_aside_ms: number | null;
  first_product: string;
  products: number;
};

export type SheetEffect = {
  created: number;
  added_units: number;
  delivered_earlier: number;
  titled: number;
  loss: string | null;
  doubts: Array<Doubt>;
};

export type ShelfFacts = {
  unsold: number | null;
  sells_outside_drops: boolean;
  next_drop: string | null;
};

export type ShelfList = {
  shelves: Array<[string, ShelfFacts]>;
  taken_ms: number | null;
};

export type ShopTotals = {
  products: number;
  free: number;
  held: number;
  sold: number;
};

export type ShownDeal = {
  drop: string;
  state: ShownState;
  left: number | null;
  limit: number | null;
  has_usual_orders: boolean;
};

export type ShownResults = {
  drop: DropOverview;
  round: RoundRow | null;
  sold_in_trials: number;
  unfinished: number;
  rows: Array<ResultRow>;
  matching: number;
  line: RoomFigures | null;
  waiting: WaitingFigures | null;
  has_index: boolean;
  has_sold_out: boolean;
  course: SalesCourse | null;
  refused: RefusedFigures | null;
  tiers: Array<SharedTier>;
  has_more_tiers: boolean;
};

export type ShownState = "unscheduled" | "scheduled" | "presale" | "open" | "paused" | "ended" | "called_off" | "off_sale" | "in_carts" | "quota_taken" | "kept" | "sold_out" | "no_stock" | "capacity" | "retired";

export type SlotList = {
  rounds: Array<RoundRow>;
  next: number | null;
};

export type StaffSession = {
  name: string;
  may_merchandise: boolean;
  may_support: boolean;
  may_stock: boolean;
  may_observe: boolean;
  may_read: boolean;
  may_operate: boolean;
  ban_reasons: Array<BanReasonChoice>;
  file_bytes_max: number;
};

export type Stats = {
  node: NodeStats;
  warnings: Array<string>;
  services: Array<ServiceStats> | null;
  ledger: LedgerStats;
  holds_by_age: Array<HoldAgeRange>;
  held_units_not_counted: number;
  unbalanced_products: number;
  connections: ConnectionStats;
  rates: RateStats;
  queues: Record<string, number>;
  answers: Record<string, Record<string, number>>;
  rejections: Record<string, number>;
  latency: LatencyStats;
  log: LogStats;
  events: EventStats;
  groups: Array<GroupStats>;
  cluster: ClusterStatus;
  replication: ReplicationStats;
};

export type SteeredDrop = {
  returned?: number | null;
  kept?: number | null;
};

export type StockEdit = {
  kind: StockEditKind;
  number: string;
  units: number;
  unshipped: number;
  id: string;
  taken_ms: number | null;
  delivery: string | null;
};

export type StockEditKind = "restock" | "write_off" | "count";

export type StockEditResult = {
  free: [number, number] | null;
  was_delivered: boolean;
};

export type StockedProduct = {
  product: string;
  title: string | null;
  number: string;
  state: ShownState;
  free: number | null;
  held: number;
  sold: number;
  shortfall: number;
  sale: string | null;
  is_in_drop: boolean;
  opens_ms: number | null;
  closes_ms: number | null;
  limit: number | null;
  sale_limit: number;
  own_limit: number;
  own_hold_ms: number;
  counted_ms: number | null;
  is_bundle: boolean;
  is_sealed: boolean;
  sells_outside_drops: boolean;
  available: number | null;
  binds: Array<string>;
  deal: ShownDeal | null;
};

export type StoredReports = {
  reconciliation: Array<AgedReportedReconciliation>;
  funnel: Array<AgedReportedFunnel>;
};

export type TitleList = {
  titles: Array<string | null>;
};

export type ToldItem = {
  product: string;
  quantity: number;
  returned: number;
};

export type ToldOrder = {
  order: string;
  state: string;
  labels: Array<string>;
  sentences: Array<string>;
  links: Array<RelatedOrder>;
  items: Array<ToldItem>;
  note: string | null;
  payment: string | null;
  reference: string | null;
  keys: Array<string>;
  owner: string | null;
  deadline_ms: number;
};

export type ToldPayment = {
  payment: string;
  reference: string;
  answer: string;
  order: string | null;
  sentence: string;
  time_ms: number;
};

export type ToldRefusal = {
  sentence: string;
  product: string | null;
  key_kind: string | null;
};

export type ToldStay = {
  sale: string | null;
  sentences: Array<string>;
};

export type UndecidedPayment = {
  payment: string;
  reference: string;
  cause: string;
  since_ms: number;
};

export type UndecidedPayments = {
  payments: Array<UndecidedPayment>;
  is_full: boolean;
};

export type UploadPreview = {
  sheets: Array<string>;
  first_rows: Array<[number, Array<string>]>;
  column_choices: Array<Array<string>>;
  taken_ms: number;
  has_repeats: boolean;
  proposed: Array<[string, string]>;
  open_column?: string | null;
  bad_rows?: UploadRemarks | null;
  fault?: string | null;
  stock?: UploadedStock | null;
};

export type UploadRemarks = {
  count: number;
  first: Array<[number, string]>;
};

export type UploadedStock = {
  key_columns: Array<string>;
  count_columns: Array<string>;
  title_column: string | null;
  locations: Array<string>;
  meaning: string;
  products: Array<[string, string]>;
  quotas: Array<string | null>;
  limits: Array<number | null>;
  titles: Array<string | null>;
  skipped_rows: number;
  notes: Array<string>;
  doubts: Array<Doubt>;
  row_notes: UploadRemarks;
};

export type WaitingCartRow = {
  cart: string;
  customer: string;
  quantity: number;
  ahead: number | null;
};

export type WaitingCartRows = {
  is_trial: boolean;
  carts: Array<WaitingCartRow>;
};

export type WaitingDemand = {
  product: string;
  carts: number;
  units: number;
  obstacle: string | null;
};

export type WaitingFigures = {
  raffle_entries: number;
  later_entries: number;
  offers: number;
  carts: number | null;
  is_full: boolean;
  obstacle: string | null;
  products: Array<WaitingDemand>;
};

export type WinnerRows = {
  csv: string;
  rows: number;
  forgotten_before_ms: number;
  next: WinnersCursor | null;
};

export type WinnersCursor = {
  product: string;
  row: number;
  units: number;
};
