/** A test belongs to the slow suite if its title or that of a `describe` around it contains this text. */
export const slowTag = '[slow]'
