// Joins words into sentences.

export const capital = words => words[0].toUpperCase() + words.slice(1);

export const sentences = (...parts) =>
  parts
    .filter(Boolean)
    .map(part => `${capital(part)}.`)
    .join(" ");
