// Who uses this page, and what they may do: by the token that they show, where one is needed.

import { askJSON, token } from "./api.js";
import { byId } from "./dom.js";

let me = { client: "", rights: [] };

export const may = (right) => me.rights.includes(right);

// prefix is what the keys begin with that the client may use.
export const prefix = () => me.prefix ?? "";

// begin learns who the client is, and asks for a token until one is known.
export async function begin() {
  for (let wrong = ""; ; wrong = token.get() ? "Invalid token." : "") {
    try {
      me = await askJSON("v1/whoami");
      byId("forget-token").hidden = !token.get();
      return;
    } catch (problem) {
      if (problem.status !== 401) throw problem;
    }
    token.set(await askToken(wrong));
  }
}

function askToken(wrong) {
  const dialog = byId("ask-token");
  byId("token-wrong").textContent = wrong;
  if (!dialog.open) dialog.showModal();
  dialog.oncancel = (event) => event.preventDefault();
  return new Promise((given) => {
    byId("token-form").onsubmit = (event) => {
      event.preventDefault();
      given(byId("token").value.trim());
      byId("token").value = "";
      dialog.close();
    };
  });
}

byId("forget-token").onclick = () => {
  sessionStorage.clear(); // the token and the command history
  location.reload();
};

// limits says what the client may not do here, "" where that is nothing.
export function limits() {
  const who = `Your token (${me.client})`;
  if (!may("read") && !may("write")) return `${who} can view cluster status but not keys.`;
  const only = me.prefix ? `, and only keys that begin with ${me.prefix}` : "";
  if (!may("read")) return `${who} may write keys, but not read them${only}.`;
  if (!may("write")) return `${who} may read keys, but not change them${only}.`;
  return only && `${who} is limited to the prefix ${me.prefix}`;
}
