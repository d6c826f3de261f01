// Deletes a set, a map or a part of a map, and reports that as one write.
const { DunlinError, OutcomeUnknown } = require("./errors");
const { newRequestId } = require("./request-id");
/** @import { DeleteLeavesRequest } from "../generated/kv/v1/DeleteLeavesRequest" */
/** @import { DeleteLeavesResponse__Output } from "../generated/kv/v1/DeleteLeavesResponse" */
/** @import { Leaf } from "../generated/kv/v1/Leaf" */
/** @import { UpdateRequest } from "../generated/kv/v1/UpdateRequest" */
/** @import { WriteResponse__Output } from "../generated/kv/v1/WriteResponse" */

/**
 * Returns the total count and the last removal. `list` and `remove` are used only at a node that lacks DeleteLeaves.
 * @param {DeleteLeavesRequest & {request_id: Buffer}} request
 * @param {(part: DeleteLeavesRequest) => Promise<DeleteLeavesResponse__Output>} send
 * @param {() => Promise<Leaf[]>} list
 * @param {(update: UpdateRequest) => Promise<WriteResponse__Output>} remove
 */
async function removeLeaves(request, send, list, remove) {
  const hasNewId = request.request_id.length === 0;
  const common = { ...request, request_id: hasNewId ? newRequestId() : request.request_id };
  /** @type {{count: number, last?: WriteResponse__Output}} */
  const total = { count: 0 };
  let isUnknown = false;
  try {
    try {
      do {
        const part = await send({ ...common, first_attempt: hasNewId && !common.cursor });
        total.count += Number(part.count);
        total.last = part.last ?? total.last;
        common.cursor = part.cursor;
      } while (common.cursor.length > 0);
      return total;
    } catch (error) {
      if (!(error instanceof DunlinError) || error.code !== "UNIMPLEMENTED") throw error;
      isUnknown = error instanceof OutcomeUnknown;
    }
    for (const leaf of await list()) {
      total.last = await remove({ ...common, leaf, remove: true });
      total.count++;
    }
    return total;
  } catch (error) {
    if (!(error instanceof DunlinError) || !(isUnknown || total.last || error instanceof OutcomeUnknown)) throw error;
    const message = `a part may have been removed, so repeat the call: ${error.message}`;
    throw Object.assign(new OutcomeUnknown(error.code, message, error.retryAfterMs), { requestId: common.request_id });
  }
}

module.exports = { removeLeaves };
