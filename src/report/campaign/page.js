// Filters the table of runs by result and by words.
const result = document.getElementById("result");
const words = document.getElementById("words");
const rows = [...document.querySelectorAll("#campaign tbody tr")];

function filter() {
  const wanted = words.value.toLowerCase().split(/\s+/);
  for (const row of rows) {
    const text = row.textContent.toLowerCase();
    const hasResult = !result.value || row.dataset.result === result.value;
    row.hidden = !hasResult || !wanted.every((word) => text.includes(word));
  }
  const shown = rows.filter((row) => !row.hidden).length;
  document.getElementById("shown").textContent = `${shown} of ${rows.length} runs`;
}

for (const name of new Set(rows.map((row) => row.dataset.result))) result.add(new Option(name));
for (const input of [result, words]) input.addEventListener("input", filter);
result.parentElement.hidden = false;
filter();
