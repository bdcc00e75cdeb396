/** Tracks the size of an element. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** @param before the size until the element exists @returns a ref for the element, and its size in CSS pixels */
export function useSize(before: Size) {
  const frame = useRef<HTMLDivElement>(null);
  const [size, setSize] = useState(before);
  // Before the first paint, so that no frame is drawn at the guessed size.
  useLayoutEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const measure = (): void => setSize({ width: element.clientWidth, height: element.clientHeight });
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return [frame, size] as const;
}
