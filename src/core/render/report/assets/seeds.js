// @ts-check
// A click on one of a sweep's seeds puts it into the command that explains a seed.
function linkSeeds() {
  const words = document.getElementById("seed-command");
  const block = words?.parentElement?.nextElementSibling;
  const code = block?.querySelector("code");
  if (!words || !code) return;

  for (const link of document.querySelectorAll('a[href="#seed-command"]')) {
    link.addEventListener("click", (event) => {
      event.preventDefault();
      const seed = link.textContent;
      // The scenario's arguments come first, and may have the same words.
      const command = code.textContent?.replace(/^(.* --seed )\d+/, (_, before) => before + seed);
      words.textContent = `To explain seed ${seed}:`;
      code.textContent = command ?? "";

      const button = block?.querySelector("button");
      button?.setAttribute("aria-label", `Copy: ${command}`);
      button?.focus();
    });
  }
}

linkSeeds();
