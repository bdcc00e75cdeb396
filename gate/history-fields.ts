/**
 * Schemas for the texts and times in the operations that the gate records in a run's history. They have upper bounds
 * because the lab's `verify` command parses histories from untrusted sources.
 */
import { z } from 'zod';

export const ShortText = z.string().max(100);
export const LongText = z.string().max(20_000);

/**
 * A time in milliseconds since the start of the run. It may be negative, because a time that was converted from the
 * wall clock may lie shortly before the start.
 */
export const Timestamp = z.number().min(-60_000).max(1e9);
