/** @import * as api from "./api" */

class DunlinError extends Error {
  /** @param {api.Code} code @param {string} message */
  constructor(code, message, retryAfterMs = 0) {
    super(message);
    this.name = new.target.name;
    this.code = code;
    this.retryAfterMs = retryAfterMs;
  }
}

class NotApplied extends DunlinError {}
class ConditionFailed extends NotApplied {}
class LockHeld extends NotApplied {}
class TokenTooOld extends NotApplied {}
class Siblings extends DunlinError {}
class LockLost extends DunlinError {}

class OutcomeUnknown extends DunlinError {
  /** @type {Buffer | undefined} */
  requestId;
}

class PartlyApplied extends OutcomeUnknown {
  /** @type {(api.Written | DunlinError)[]} */
  results = [];
}

/** @param {unknown} error @returns {error is NotApplied} */
const isFailedCondition = (error) => error instanceof NotApplied && ["ALREADY_EXISTS", "ABORTED"].includes(error.code);

/** The message for a request that the node does not know. @param {string} what */
const tooOld = (what) => `the node runs an older version, which does not support ${what}: upgrade all nodes`;

module.exports = {
  isFailedCondition,
  tooOld,
  DunlinError,
  NotApplied,
  ConditionFailed,
  LockHeld,
  TokenTooOld,
  OutcomeUnknown,
  PartlyApplied,
  Siblings,
  LockLost,
};
