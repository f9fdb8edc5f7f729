// Items that are shown by outcome, by words, and by the scenario and behaviour that a link leads to.
{
  const list = document.querySelector("ol.items");
  const form = document.querySelector(".filter");
  if (list && form) {
    form.hidden = false;
    const words = form.querySelector("input");
    const buttons = [...form.querySelectorAll("button[value]")];
    const only = form.querySelector(".only");
    const shown = form.querySelector("output");
    const items = [...list.children].map((item) => ({
      item, outcome: item.dataset.outcome, text: item.textContent.toLowerCase(),
      of: item.querySelector(".of").textContent,
    }));
    const apply = () => {
      const outcome = buttons.find((b) => b.getAttribute("aria-pressed") === "true").value;
      const wanted = words.value.toLowerCase().split(/\s+/).filter(Boolean);
      let count = 0;
      for (const { item, outcome: own, text, of } of items) {
        const chosen = outcome === "all" || own === outcome || (outcome === "problems" && own !== "passed");
        const fits = chosen && (only.hidden || only.value === of) && wanted.every((word) => text.includes(word));
        item.hidden = !fits;
        count += fits ? 1 : 0;
      }
      shown.textContent = `${count} of ${items.length} shown`;
    };
    const press = (button) => {
      for (const other of buttons) other.setAttribute("aria-pressed", String(other === button));
    };
    for (const button of buttons) {
      button.addEventListener("click", () => {
        press(button);
        apply();
      });
    }
    words.addEventListener("input", apply);
    only.addEventListener("click", () => {
      only.hidden = true;
      apply();
      words.focus();
    });
    /** Shows all items that are about the same as the one with this address. */
    const follow = (hash) => {
      const found = items.find(({ item }) => `#${item.id}` === hash);
      if (!found) return;
      only.value = found.of;
      only.textContent = `Only ${found.of} ✕`;
      only.hidden = false;
      words.value = "";
      press(buttons.find((button) => button.value === "all"));
      apply();
      found.item.scrollIntoView();
    };
    // A link that is followed again changes no address.
    document.addEventListener("click", (event) => {
      const link = event.target.closest("a");
      if (link && link.hash === location.hash) follow(link.hash);
    });
    window.addEventListener("hashchange", () => follow(location.hash));
    apply();
    follow(location.hash);
  }
}
