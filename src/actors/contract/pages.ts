/** Pagination of lists. */

export interface Page<T> {
  readonly items: readonly T[];
  /** Token for the next page. Undefined if this is the last page. */
  readonly nextPageToken?: string;
}

export interface PageRequest {
  readonly pageSize: number;
  readonly pageToken?: string;
}

export interface FilteredPageRequest<T> extends PageRequest {
  /** Selects the items. The page is full nonetheless, and its token names no other item. */
  readonly shows?: ((item: T) => boolean) | undefined;
}
