/** The promises of DESIGN section 1. Checkers name those that they test, and the gate's report has a row for each. */
import { z } from 'zod';

export const PromiseId = z.enum(['P1', 'P2', 'P3', 'P4', 'P5', 'P6', 'P7', 'P8', 'P9', 'P10']);
export type PromiseId = z.infer<typeof PromiseId>;
