// @ts-check
// Keeps each option, such as --seeds, on one line. A browser would break it after any hyphen.
function keepOptionsWhole() {
  const option = /(?<![\w-])(--[a-z][a-z-]{0,30})/;
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  /** @type {Text[]} */
  const texts = [];
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    const isProse = !node.parentElement?.closest("script, pre, svg");
    if (node instanceof Text && isProse && option.test(node.data)) texts.push(node);
  }

  for (const text of texts) {
    const parts = text.data.split(option).map((part, index) => {
      if (index % 2 === 0) return part;
      return Object.assign(document.createElement("span"), { className: "option", textContent: part });
    });
    text.replaceWith(...parts);
  }
}

keepOptionsWhole();
