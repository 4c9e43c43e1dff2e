/** A placeholder for real authentication. The username comes from the URL and doubles as the token. */
export const user = new URLSearchParams(location.search).get('user') ?? `guest-${Math.floor(Math.random() * 1000)}`
export const authorization = `Bearer ${user}`
