/** What a target file, its scenarios and its gate may claim. */
import { z } from 'zod';
import { claimsOf, exceptSchema } from '../core/scenario/file.ts';
import { Name } from '../core/util/files.ts';
import { judging } from '../workloads/custom/index.ts';
import { adapterWorkload } from './adapter-workload.ts';
import { recoveryWorkload } from './recovery.ts';

/** The workloads of every target file, without a user's own checks. */
export const { workloads: WORKLOADS } = judging({ workloads: [recoveryWorkload(), adapterWorkload()] }, {});

/** `false` withdraws a claim. `except` does the same with a reason. */
export const CLAIMS = claimsOf({ workloads: WORKLOADS });
export const Claims = z.strictObject(CLAIMS).default({});
export const Except = exceptSchema({ workloads: WORKLOADS });

const VariableValue = z.union([z.string().max(2_000), z.number(), z.boolean()]).transform(String);
export const VariableValues = z.record(Name, VariableValue).default({});
