/** The schema of the request with which a restore hands the tombstones of a backup to the cluster. */
import * as z from 'zod';

/** Verifying this many signatures takes about 35 ms. */
const MAX_TOMBSTONES_PER_REQUEST = 500;

export const TombstonesRequest = z.strictObject({
  tombstones: z
    .array(z.base64())
    .min(1)
    .max(MAX_TOMBSTONES_PER_REQUEST)
    .describe('Signed records of deletes as a backup holds them, base64.'),
});
