/** What each server publishes. The page uses the same type. */
export interface Values {
  readonly orders: number
}
