/** The generated pages: each path, and the function that gives its text. */
import { httpPage } from './http-page.ts';

export const GENERATED_PAGES: Readonly<Record<string, () => string | Promise<string>>> = {
  'docs/reference/http.md': httpPage,
};
