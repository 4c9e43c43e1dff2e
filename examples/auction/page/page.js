/* global addEventListener, document, EventSource, fetch, location, setInterval, URLSearchParams */
const user = new URLSearchParams(location.search).get('user') || 'guest'
const calls = ['Open for bids', 'Going once…', 'Going twice…']
const page = Object.fromEntries([...document.querySelectorAll('[id]')].map((element) => [element.id, element]))

/** The auction on the stage, and the stream of its changes. */
let shown
let changes

const create = (tag, properties, ...children) => {
  const element = Object.assign(document.createElement(tag), properties)
  element.append(...children)
  return element
}

/** The browser opens the stream again after a deploy or a crash. */
const follow = (path, show) => {
  const stream = new EventSource(`${path}?${new URLSearchParams({ user })}`)
  stream.onmessage = ({ data }) => show(JSON.parse(data))
  // Chromium would keep the connection of a page that the user has left, and it opens only six to a site.
  addEventListener('pagehide', () => stream.close(), { once: true })
  return stream
}

/** Resolves with the response, unless it shows a problem. */
const post = async (path, body) => {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  try {
    const response = await fetch(path, request)
    page.problem.textContent = response.ok ? '' : (await response.json()).message
    return response.ok ? response : undefined
  } catch {
    page.problem.textContent = 'The server has not answered.'
  }
}

const showList = async () => {
  const response = await fetch('auctions').catch(() => undefined)
  if (!response?.ok) return // the next attempt follows soon
  const auctions = (await response.json()).sort((a, b) => a.item.localeCompare(b.item))
  const rowOf = ({ id, item, price }) => create('li', {}, create('a', { href: `#${id}` }, item), create('b', {}, price))
  const list = create('ul', {}, ...auctions.map(rowOf))
  // An unchanged list keeps its elements, and so the focus.
  if (list.innerHTML !== page.auctions.innerHTML) page.auctions.replaceChildren(...list.children)
}

const showAuction = (auction) => {
  const isOver = auction.roundEndsAtMs === null
  // A deleted auction has no item and no price, so the page keeps the last ones.
  shown = isOver ? shown : auction
  page.invitation.hidden = true
  page.auction.hidden = false
  page.running.hidden = isOver
  page.item.textContent = shown?.item
  page.price.textContent = shown?.price
  page.leader.textContent = isOver ? 'This auction is over.' : auction.leader ? `${auction.leader} leads` : 'No bid yet'
  page.round.textContent = calls[auction.round - 1]
  page.viewers.textContent = `Watching: ${auction.viewers.join(', ')}`
}

const showInbox = ({ messages }) => page.messages.replaceChildren(...messages.map(({ text }) => create('li', {}, text)))

const watchChosen = () => {
  changes?.close()
  shown = undefined
  page.invitation.hidden = false
  page.auction.hidden = true
  if (location.hash !== '') changes = follow(`auctions/${location.hash.slice(1)}`, showAuction)
}

page.offer.onsubmit = async (event) => {
  event.preventDefault()
  const response = await post('auctions', { item: page.offer.elements.namedItem('item').value })
  if (response === undefined) return
  location.hash = (await response.json()).id
  page.offer.reset()
  await showList()
}

for (const button of page.raises.children) {
  button.onclick = () =>
    post(`auctions/${location.hash.slice(1)}/bids`, { user, price: shown.price + Number(button.value) })
}

page.user.textContent = user
addEventListener('pageshow', () => {
  follow('inbox', showInbox)
  watchChosen()
})
addEventListener('hashchange', watchChosen)
setInterval(showList, 2000)
setInterval(() => {
  if (shown !== undefined) page.time.value = (shown.roundEndsAtMs - Date.now()) / shown.roundMs
}, 50)
await showList()
