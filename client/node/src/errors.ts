import type { Answer } from "./types.js";

/** A call has neither a yes nor a no. */
export class SluiceError extends Error {
  override name = "SluiceError";

  constructor(
    message: string,
    /** The id of the order, the return or the change of stock. Empty if there is none. */
    readonly id = "",
  ) {
    super(message);
  }
}

/** This call has done nothing. Try again later. */
export class UnavailableError extends SluiceError {
  override name = "UnavailableError";
}

/** The call may have taken effect. Repeat it, with `id` if it takes one. */
export class OutcomeUnknownError extends SluiceError {
  override name = "OutcomeUnknownError";

  constructor(cause: string, id: string) {
    super(`${cause}; the call may have taken effect: repeat it${id && ` with the id ${id}`}`, id);
  }
}

/** The server has not accepted the request, such as an invalid or a forbidden one. */
export class RejectedError extends SluiceError {
  override name = "RejectedError";

  constructor(readonly answer: Answer) {
    super(`${answer.status}: ${answer.detail}`, answer.id);
  }
}

/** Events were deleted before the group has read them. */
export class GapError extends SluiceError {
  override name = "GapError";

  constructor(
    readonly from: bigint,
    readonly to: bigint,
  ) {
    super(`the events ${from} to ${to} were deleted: reconcile, and pass onGap to continue`);
  }
}
