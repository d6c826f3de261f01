// Removes many leaves of one set or map, and reports them as one write.
const { DunlinError, OutcomeUnknown } = require("./errors");
/** @import { BatchRequest } from "../generated/kv/v1/BatchRequest" */
/** @import { BatchResponse__Output } from "../generated/kv/v1/BatchResponse" */
/** @import { Leaf } from "../generated/kv/v1/Leaf" */
/** @import { UpdateRequest } from "../generated/kv/v1/UpdateRequest" */
/** @import { WriteResponse__Output } from "../generated/kv/v1/WriteResponse" */

// So many of the largest leaves, with the largest key, fit into one batch.
const PER_BATCH = 250;

/**
 * Returns the answer to the last removal, if there was one.
 * @param {UpdateRequest & {request_id: Buffer}} common a removal without a leaf
 * @param {Leaf[]} leaves
 * @param {(update: UpdateRequest) => Promise<WriteResponse__Output>} send
 * @param {(batch: BatchRequest) => Promise<BatchResponse__Output>} [sendBatch]
 */
async function removeLeaves(common, leaves, send, sendBatch) {
  let last;
  let mayHaveRemoved = false;
  try {
    for (let first = 0; first < leaves.length; first += PER_BATCH) {
      const operations = leaves.slice(first, first + PER_BATCH).map((leaf) => ({ update: { ...common, leaf } }));
      const results = sendBatch && operations.length > 1 ? (await sendBatch({ operations })).results : [];
      mayHaveRemoved ||= results.some(({ failure }) => failure?.outcome !== "NOT_APPLIED");
      for (const [place, { update }] of operations.entries()) {
        // What has failed in the batch is sent alone, which gives it failover and retries.
        last = results[place]?.write ?? (await send(update));
        mayHaveRemoved = true;
      }
    }
    return last;
  } catch (error) {
    if (!(error instanceof DunlinError) || !(mayHaveRemoved || error instanceof OutcomeUnknown)) throw error;
    const message = `a part may have been removed, so repeat the call: ${error.message}`;
    throw Object.assign(new OutcomeUnknown(error.code, message, error.retryAfterMs), { requestId: common.request_id });
  }
}

module.exports = { removeLeaves };
