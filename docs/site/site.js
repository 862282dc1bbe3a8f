// Draws the pictures, and lets a reader copy the commands of an example without their output.

/** @type {(tag: string, className: string, text: string) => HTMLElement} */
const element = (tag, className, text) => Object.assign(document.createElement(tag), { className, textContent: text });

/** @param {Element} code */
function separateCommands(code) {
  const parts = (code.textContent ?? "").split(/^\$ ((?:.*\\\n)*.*\n?)/m);
  code.replaceChildren(...parts.map((text, nth) => element("span", nth % 2 ? "command" : "output", text)));
  const commands = parts.filter((_, nth) => nth % 2).join("");
  const button = code.closest("pre")?.querySelector(".clip-button");
  button?.addEventListener("click", (event) => {
    // Without a secure context, mdBook's own handler copies the whole block.
    if (!navigator.clipboard) return;
    event.stopPropagation();
    void navigator.clipboard.writeText(commands);
  });
}

/** @param {Element[]} sources */
function drawPictures(sources) {
  const nodes = sources.map((code) => {
    const picture = element("div", "picture", code.textContent ?? "");
    code.closest("pre")?.replaceWith(picture);
    return picture;
  });
  // The library is large, so only a page with a picture loads it.
  const script = document.createElement("script");
  script.src = new URL("mermaid.min.js", ownAddress).href;
  script.onload = () => {
    const mermaid = Reflect.get(window, "mermaid");
    const isDark = document.documentElement.matches(".coal, .navy, .ayu");
    mermaid.initialize({ startOnLoad: false, theme: isDark ? "dark" : "neutral" });
    mermaid.run({ nodes });
  };
  document.head.append(script);
}

const ownAddress = /** @type {HTMLScriptElement} */ (document.currentScript).src;
document.querySelectorAll("code.language-console").forEach(separateCommands);
const pictures = [...document.querySelectorAll("code.language-mermaid")];
if (pictures.length > 0) drawPictures(pictures);
