/** Stands for your login. Here, the address names the user, and the name is the token. */
export const user = new URLSearchParams(location.search).get('user') ?? `guest-${Math.floor(Math.random() * 1000)}`
export const authorization = `Bearer ${user}`
