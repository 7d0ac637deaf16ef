// The behavior of forms. It uses the functions of console.js.
"use strict";

// An element with data-when="NAME=VALUE" is shown only while that field of its form has the value.
for (const element of all("[data-when]")) {
  const [name, value] = element.dataset.when.split("=");
  const field = element.closest("form").elements[name];
  const update = () => {
    element.hidden = field.value !== value;
    for (const input of all("input", element)) input.disabled = element.hidden;
  };
  field.addEventListener("change", update);
  update();
}

// After a long form, the preview or the error would be out of sight.
for (const element of all("form > [role=alert], .preview").reverse()) element.scrollIntoView({ block: "nearest" });

// A tombstone has no value.
const tombstone = one("[name=tombstone]");
if (tombstone) {
  const update = () => (one("textarea[name=value]").disabled = tombstone.checked);
  tombstone.addEventListener("change", update);
  addEventListener("pageshow", update);
}
