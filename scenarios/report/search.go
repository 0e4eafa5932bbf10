package report

// Search is a field above the tables of a [Section]. It hides the rows that do not contain its text, ignoring case.
type Search struct {
	Label string
	Note  string // shown while the field is not empty
}

// searchScript runs every search field of a page.
const searchScript = `
for (const section of document.querySelectorAll(".searchable")) {
  const field = section.querySelector("input");
  const filter = () => {
    const text = field.value.trim().toLowerCase();
    section.querySelector(".searching").hidden = text === "";
    for (const row of section.querySelectorAll("tbody tr")) {
      row.hidden = ![...row.cells].some(cell => cell.textContent.toLowerCase().includes(text));
    }
  };
  field.addEventListener("input", filter);
}
`
