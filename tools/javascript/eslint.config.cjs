// Every name is defined or imported, and every definition is used.

// A forgotten `name` or `top` must not pass as a property of the window, so only these are known.
const BROWSER = `
  AbortController AbortSignal Blob CustomEvent DecompressionStream Event IntersectionObserver MutationObserver
  ResizeObserver Response URL URLSearchParams
  atob cancelAnimationFrame clearInterval clearTimeout document fetch getComputedStyle innerWidth localStorage matchMedia
  navigator performance requestAnimationFrame setInterval setTimeout structuredClone window`;
const globals = Object.fromEntries(BROWSER.match(/\w+/g).map(name => [name, "readonly"]));

module.exports = [
  {
    languageOptions: { globals },
    rules: {
      "no-undef": "error",
      "no-unused-vars": ["error", { ignoreRestSiblings: true }],
      "no-import-assign": "error",
    },
  },
  {
    // Teachers change these pictures, so their code stays in short, named steps.
    files: ["**/viz/{views,theatre}/**/*.js", "**/viz/kit/{view,minikafka}*.js"],
    rules: { "no-nested-ternary": "error", complexity: ["error", 12], "max-lines-per-function": ["error", 35] },
  },
  { files: ["**/mount.js"], languageOptions: { sourceType: "script" } },
];
