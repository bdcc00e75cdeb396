/** Tracks the size of an element. */
import { useEffect, useRef, useState } from 'preact/hooks';

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** @param before the size until the element exists @returns a ref for the element, and its size in CSS pixels */
export function useSize(before: Size) {
  const frame = useRef<HTMLDivElement>(null);
  const [size, setSize] = useState(before);
  useEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const observer = new ResizeObserver(() =>
      setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    observer.observe(element);
    return () => observer.disconnect();
  }, []);
  return [frame, size] as const;
}
