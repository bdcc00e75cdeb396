/** A Preact hook that tracks the size of an element. The demo's graph and chart use it to fill their containers. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks';

export interface Size {
  readonly width: number;
  readonly height: number;
}

/**
 * Measures an element, and renders the calling component again whenever the element's size changes.
 *
 * @param initialSize The size to return until the element has been measured.
 * @returns A ref to attach to the element, and the element's size in CSS pixels.
 */
export function useSize(initialSize: Size) {
  const elementRef = useRef<HTMLDivElement>(null);
  const [size, setSize] = useState(initialSize);

  // A layout effect runs before the first paint, so the browser never draws the content at the initial size.
  useLayoutEffect(() => {
    const element = elementRef.current;
    if (element === null) return undefined;

    const measure = (): void => setSize({ width: element.clientWidth, height: element.clientHeight });
    measure();

    const observer = new ResizeObserver(measure);
    observer.observe(element);
    return () => observer.disconnect();
  }, []);

  return [elementRef, size] as const;
}
