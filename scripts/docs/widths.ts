/** Lines above 120 characters. Exempt are tables and lines with a URL, which cannot wrap, and generated files. */
const WIDTH = 120;
const CHECKED = /(\.(md|yml|ts|tsx|js|cjs|mjs|css|html|sh|bat|pl)|Dockerfile|^\.ci\/run)$/;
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
