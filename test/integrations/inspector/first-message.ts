/** Fetches a server-sent event stream and returns its first message. */
export const firstMessageOf = async <T>(url: string): Promise<T> => {
  let text = ''
  for await (const piece of (await fetch(url)).body!.pipeThrough(new TextDecoderStream())) {
    text += piece
    if (text.includes('\n')) break
  }
  return JSON.parse(text.slice('data: '.length, text.indexOf('\n'))) as T
}
