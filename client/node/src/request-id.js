const { randomBytes } = require("node:crypto");

const ID_BYTES = 16;
// A call of the random number generator costs about as much for 256 ids as for one.
const POOL_BYTES = 256 * ID_BYTES;

/** @type {Buffer} */
let pool = Buffer.alloc(0);
let used = 0;

function newRequestId() {
  if (used === pool.length) {
    pool = randomBytes(POOL_BYTES);
    used = 0;
  }
  used += ID_BYTES;
  return pool.subarray(used - ID_BYTES, used);
}

module.exports = { newRequestId };
