/** The bounds of texts and times in the gate's operations. `verify` reads the histories of strangers. */
import { z } from 'zod';

export const ShortText = z.string().max(100);
export const LongText = z.string().max(20_000);
/** In ms since the run began. A time from the wall clock may lie a moment before that. */
export const Timestamp = z.number().min(-60_000).max(1e9);
