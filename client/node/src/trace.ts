// The W3C trace context of a call.

interface SpanContext {
  readonly traceId: string;
  readonly spanId: string;
  readonly traceFlags: number;
}

interface OpenTelemetry {
  readonly context?: {
    active(): { getValue(key: symbol): { spanContext(): SpanContext } | undefined };
  };
}

/** Under these keys, all copies of version 1 of `@opentelemetry/api` in a process share their state. */
const API = Symbol.for("opentelemetry.js.api.1");
const SPAN = Symbol.for("OpenTelemetry Context Key SPAN");

/** The package does not need OpenTelemetry, and uses it only if the program has set it up. */
export function ofActiveSpan(): string | undefined {
  const api = (globalThis as { [API]?: OpenTelemetry })[API];
  const span = api?.context?.active().getValue(SPAN)?.spanContext();
  return span && `00-${span.traceId}-${span.spanId}-${span.traceFlags.toString(16).padStart(2, "0")}`;
}

/** A shop may pass on the header of a stranger. The standard says to ignore an invalid one. */
export function checked(traceparent: unknown): string {
  return typeof traceparent === "string" && /^[\da-z-]{55,256}$/i.test(traceparent) ? traceparent : "";
}
