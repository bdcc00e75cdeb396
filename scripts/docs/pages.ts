/**
 * Lists the files that `npm run docs` generates: the reference pages, and the TypeScript types of the chaos lab's
 * scenario steps. main.ts writes these files, or checks that they are up to date.
 */
import { httpPage } from './http-page.ts';
import { formatClientLimitsPage } from './client-limits-page.ts';
import { commandsPage } from './commands-page.ts';
import { metricsPage } from './metrics-page.ts';
import { settingsPage } from './settings-page.ts';
import { faultsPage } from './faults-page.ts';
import { labApiPage } from './lab-api-page.ts';
import { labCommandsPage } from './lab-commands-page.ts';
import { formatBuiltInSteps, formatLatticeSteps } from './step-types.ts';

/** Maps the path of each generated file to the function that returns the file's text. */
export const GENERATED_PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'chaos/api/built-in-steps.ts': formatBuiltInSteps,
  'gate/lattice-steps.ts': formatLatticeSteps,
  'docs/reference/http.md': httpPage,
  'docs/reference/commands.md': commandsPage,
  'docs/reference/metrics.md': metricsPage,
  'docs/reference/settings.md': settingsPage,
  'docs/reference/client-limits.md': formatClientLimitsPage,
  'docs/reference/faults.md': faultsPage,
  'docs/reference/lab-api.md': labApiPage,
  'docs/reference/lab-commands.md': labCommandsPage,
};
