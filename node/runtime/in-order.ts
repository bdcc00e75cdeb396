/** Passes values on in their order of arrival, even if they become ready in another order. */
export class InOrder<T> {
  readonly #places: { ready: { readonly value: T } | null }[] = [];
  readonly #pass: (value: T) => void;

  constructor(pass: (value: T) => void) {
    this.#pass = pass;
  }

  /** Takes the next place. @returns a function for its value; null gives the place up */
  next(): (value: T | null) => void {
    const place: { ready: { readonly value: T } | null } = { ready: null };
    this.#places.push(place);
    return (value) => {
      if (value === null) this.#places.splice(this.#places.indexOf(place), 1);
      else place.ready = { value };
      this.#flush();
    };
  }

  #flush(): void {
    for (let first = this.#places[0]; first !== undefined && first.ready !== null; [first] = this.#places) {
      this.#places.shift();
      this.#pass(first.ready.value);
    }
  }
}
