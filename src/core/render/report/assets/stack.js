// @ts-check
// On a phone, each row of a table that would be cut off becomes a block of labelled cells.
function stackWideTables() {
  const isPhone = matchMedia("screen and (max-width: 700px)").matches;
  for (const table of document.querySelectorAll("table")) {
    table.classList.remove("stacked");
    const heads = [...(table.tHead?.rows[0]?.cells ?? [])];
    const room = table.closest(".scroll")?.clientWidth ?? Infinity;
    const hasCutHead = heads.some((head) => head.scrollWidth > head.clientWidth);
    const fits = table.offsetWidth <= room && !hasCutHead;
    table.classList.toggle("fits", fits || isPhone);
    if (fits || !isPhone) continue;

    for (const cell of table.querySelectorAll("td")) cell.dataset.label = heads[cell.cellIndex]?.textContent ?? "";
    table.classList.add("stacked");
  }
}

stackWideTables();
window.addEventListener("resize", stackWideTables);
document.addEventListener("toggle", stackWideTables, { capture: true });
