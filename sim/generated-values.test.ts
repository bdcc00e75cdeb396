import { generateNumberText, generateText, generateTtlMs, MAX_TTL_MS } from './generated-values.ts';
import { createSeededRng, type Rng } from './rng.ts';

function drawMany<T>(draw: (rng: Rng) => T, seed = 1, length = 2_000): readonly T[] {
  const rng = createSeededRng(seed);
  return Array.from({ length }, () => draw(rng));
}

it('draws the same values for the same seed, and others for another seed', () => {
  const drawAll = (rng: Rng) => [
    generateText(rng, 50),
    generateNumberText(rng),
    generateTtlMs(rng, { min: 1, max: 99 }),
  ];

  expect(drawMany(drawAll, 7, 20)).toEqual(drawMany(drawAll, 7, 20));
  expect(drawMany(drawAll, 7, 20)).not.toEqual(drawMany(drawAll, 8, 20));
});

it('draws well-formed text from empty to the greatest length, with characters of every size', () => {
  const texts = drawMany((rng) => generateText(rng, 101), 1, 300);
  const lengths = texts.map((text) => Buffer.byteLength(text));
  const characterSizes = new Set(Array.from(texts.join(''), (character) => Buffer.byteLength(character)));

  expect(texts.filter((text) => !text.isWellFormed())).toEqual([]);
  expect([Math.min(...lengths), Math.max(...lengths)]).toEqual([0, 101]);
  expect(characterSizes).toEqual(new Set([1, 2, 3, 4]));
});

it('draws finite numbers from the smallest to the greatest magnitudes', () => {
  const numbers = drawMany(generateNumberText).map((text): number => JSON.parse(text));
  const magnitudes = numbers.map(Math.abs).filter((magnitude) => magnitude > 0);

  expect(numbers.filter((number) => !Number.isFinite(number))).toEqual([]);
  expect(Math.min(...magnitudes)).toBeLessThan(1e-320);
  expect(Math.max(...magnitudes)).toBeGreaterThan(1e308);
});

it('draws both ends of a range of times-to-live', () => {
  const times = drawMany((rng) => generateTtlMs(rng, { min: 1, max: MAX_TTL_MS }));

  expect([Math.min(...times), Math.max(...times)]).toEqual([1, MAX_TTL_MS]);
});
