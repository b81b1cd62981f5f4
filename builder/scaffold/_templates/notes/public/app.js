const form = document.forms[0];
const problem = /** @type {HTMLElement} */ (document.querySelector("[role=alert]"));
const list = /** @type {HTMLElement} */ (document.querySelector("ul"));

/**
 * Calls the API, and throws an error unless that succeeds.
 * @param {string} method
 * @param {string} path
 * @param {object} [body]
 */
async function api(method, path, body) {
  const headers = { "Content-Type": "application/json" };
  const response = await fetch(`/api${path}`, { method, headers, body: JSON.stringify(body) });
  if (!response.ok) {
    const { error } = await response.json().catch(() => ({}));
    throw new Error(error ?? `the server answered with status ${response.status}`);
  }
  return response;
}

/** @param {{id: number, text: string}} note */
function item(note) {
  const text = document.createElement("span");
  text.textContent = note.text; // unlike innerHTML, this never runs what somebody has typed
  const remove = document.createElement("button");
  remove.textContent = "Delete";
  remove.onclick = () => update(() => api("DELETE", `/notes/${note.id}`));
  const li = document.createElement("li");
  li.append(text, remove);
  return li;
}

/**
 * Makes a change, and then shows the notes or the error.
 * @param {() => Promise<unknown>} [change]
 */
async function update(change) {
  try {
    await change?.();
    const notes = await (await api("GET", "/notes")).json();
    list.replaceChildren(...notes.map(item));
    problem.textContent = "";
  } catch (error) {
    problem.textContent = String(error);
  }
}

form.onsubmit = (event) => {
  event.preventDefault();
  update(async () => {
    await api("POST", "/notes", { text: form.text.value });
    form.reset();
  });
};

update();
