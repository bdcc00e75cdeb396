/** Finds lines above 120 characters. Generated files are exempt, and so are tables and URLs, which cannot wrap. */
const WIDTH = 120;
const CHECKED = /(\.(md|yml|ts|tsx|js|cjs|mjs|css|html|sh|bat|pl|lua|npmrc)|Dockerfile|^\.ci\/run)$/;
const GENERATED = /^docs\/peers\/|^(docs\/HTTP\.md$|test\/vectors\/)/;
const UNWRAPPABLE = /^\s*(\||!\[)|https?:\/\//;

export function wideLines(files: readonly string[], read: (file: string) => string): readonly string[] {
  return files
    .filter((file) => CHECKED.test(file) && !GENERATED.test(file))
    .flatMap((file) =>
      read(file)
        .split('\n')
        .flatMap((line, index) =>
          line.length > WIDTH && !UNWRAPPABLE.test(line)
            ? [`${file}:${index + 1}: above ${WIDTH} characters`]
            : [],
        ),
    );
}
