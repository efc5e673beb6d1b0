/** What runs in the browser: sends a form as the request that it describes, and shows the answer as it comes. */
export const SCRIPT = `
const [request, answer, stop] = ['request', 'answer', 'stop'].map(id => document.getElementById(id))
let current = new AbortController()

const valueOf = field => (field.type === 'checkbox' ? (field.checked ? 'true' : '') : field.value)

function requestOf(form) {
  const query = new URLSearchParams()
  const headers = {}
  let { method, path } = form.dataset
  let body
  for (const field of form.querySelectorAll('[data-in]')) {
    const value = valueOf(field)
    const place = field.dataset.in
    if (place === 'path') path = path.replace('{' + field.name + '}', () => encodeURIComponent(value))
    if (place === 'body') body = value
    if (place === 'query' && value !== '') query.set(field.name, value)
    if (place === 'header' && value !== '') headers[field.name] = value
  }
  if (form.dataset.type) headers['Content-Type'] = form.dataset.type
  return { url: path + (query.size > 0 ? '?' + query : ''), method, headers, body }
}

async function send(form) {
  current.abort()
  const { signal } = (current = new AbortController())
  const { url, ...options } = requestOf(form)
  request.textContent = options.method + ' ' + url
  answer.textContent = ''
  request.scrollIntoView({ block: 'nearest' })
  const show = text => signal.aborted || answer.append(text)
  try {
    const response = await fetch(url, { ...options, signal, cache: 'no-store' })
    show(response.status + ' ' + response.statusText + '\\n')
    for (const [name, value] of response.headers) show(name + ': ' + value + '\\n')
    show('\\n')
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader()
    for (let part = await reader?.read(); part && !part.done; part = await reader.read()) show(part.value)
  } catch (error) {
    show(String(error))
  }
}

for (const form of document.forms)
  form.addEventListener('submit', event => {
    event.preventDefault()
    void send(form)
  })
stop.addEventListener('click', () => current.abort())
`

export const STYLE = `
:root { color-scheme: light dark; font: 1rem/1.5 system-ui, sans-serif }
body { max-width: 60rem; margin: 2rem auto; padding: 0 1rem }
details { border: 1px solid #8886; border-radius: .4rem; margin: .5rem 0; padding: .5rem 1rem }
summary { cursor: pointer }
label { display: grid; grid-template-columns: 9rem 16rem 1fr; gap: 1rem; align-items: start; margin: .5rem 0 }
input, textarea { font: inherit }
input[type=checkbox] { justify-self: start }
textarea { min-height: 5rem }
code, pre, textarea { font-family: ui-monospace, monospace }
pre { white-space: pre-wrap; overflow-wrap: anywhere; border: 1px solid #8886; border-radius: .4rem; padding: 1rem }
table { border-collapse: collapse }
th, td { text-align: left; vertical-align: top; padding: .25rem 1rem .25rem 0 }
:target { background: #fc03 }
@media (max-width: 45rem) { label { grid-template-columns: 1fr } }
`
