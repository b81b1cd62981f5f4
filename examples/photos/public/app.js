/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
/** @type {WebSocket | undefined} */
let news;

/** @param {string} path @param {BodyInit} [body] */
async function post(path, body) {
  const answer = await fetch(`/api/${path}`, { method: "POST", body }).catch(() => undefined);
  element("problem").textContent = answer?.ok ? "" : (await answer?.text()) || "The server can't be reached.";
  await refresh();
}

/** @param {{id: string, user: string, state: string}} photo */
function tile({ id, user, state }) {
  const link = Object.assign(document.createElement("a"), { href: `/api/photos/${id}/full` });
  const image = () => Object.assign(new Image(), { src: `/api/photos/${id}/small`, alt: `A photo by ${user}` });
  link.append(state === "ready" ? image() : `${state}: `, user);
  return link;
}

// Shows the photos, and listens for news. A deploy or the loss of a host closes the WebSocket.
async function refresh() {
  const answer = await fetch("/api/photos").catch(() => undefined);
  if (!answer || answer.status >= 500) return void setTimeout(refresh, 1000 + 2000 * Math.random());
  element("login").hidden = answer.ok;
  element("board").hidden = !answer.ok;
  if (!answer.ok) return news?.close();
  element("photos").replaceChildren(...(await answer.json()).map(tile));
  if (news && news.readyState !== WebSocket.CLOSED) return;
  news = new WebSocket(`${location.origin.replace("http", "ws")}/api/news`);
  news.onmessage = refresh;
  news.onclose = () => setTimeout(refresh, 1000 + 2000 * Math.random());
}

element("login").onsubmit = (event) => {
  event.preventDefault();
  const fields = new FormData(/** @type {HTMLFormElement} */ (event.target));
  post(/** @type {HTMLButtonElement} */ (event.submitter).value, fields);
};
element("logout").onclick = () => post("logout");
element("files").onchange = async (event) => {
  const input = /** @type {HTMLInputElement} */ (event.target);
  for (const file of input.files ?? []) await post("photos", file);
  input.value = "";
};
refresh();
