/** Gets the answer of a route of the inspector, or the reason why there is none. It never rejects. */
export const fetchJson = async <T>(
  path: string,
  query: Record<string, string>,
  signal: AbortSignal,
): Promise<T | { readonly error: string }> => {
  // `fetch` refuses a relative address if that of the page contains a login.
  const url = new URL(`${path}?${new URLSearchParams(query).toString()}`, location.origin + location.pathname)
  try {
    const response = await fetch(url, { signal })
    return (await response.json()) as T
  } catch {
    return { error: 'The inspector has not answered.' }
  }
}
