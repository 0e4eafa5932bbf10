// Keeps the filter form consistent in itself, and with the table below it.
"use strict";

document.addEventListener("change", ({ target }) => {
  if (!["group-by", "closed"].includes(target.name)) return;
  const { "group-by": groupBy, closed, reason, sort } = target.form.elements;
  const needsClosed = "closedOnly" in groupBy.selectedOptions[0].dataset;
  if (sort) sort.value = ""; // other columns need another order
  if (target === groupBy && needsClosed) closed.value = "true";
  if (target === closed && closed.value !== "true") {
    if (needsClosed) groupBy.value = "";
    if (reason) reason.value = "";
  }
});

// A browser keeps what was typed after Back, and when a link leads to the URL that is open already.
addEventListener("pageshow", ({ persisted }) => persisted && document.forms.filters?.reset());
document.addEventListener("click", ({ target }) => target.id === "clear" && document.forms.filters.reset());
