/** What main.ts hands to inside.ts. */
import { z } from 'zod';

export const Plan = z.object({
  /** holds `images.tar` and the data of the machines */
  directory: z.string(),
  steps: z.array(z.string()),
  /** path of the stack file */
  stack: z.string(),
  /** the images before and after the update */
  from: z.string(),
  to: z.string(),
});
export type Plan = z.infer<typeof Plan>;
