// Package frame is what all pages of the console share: the layout with its styles and script, the
// formats of numbers, and the way to run commands as the user who asks.
//
// A [Page] is a function that loads data and a template that renders it. The browser runs no code
// of a page's own: for live updates, static/console.js fetches the page again and patches what has
// changed. All pages are at the top level and their links are relative, so that the console also
// works below a proxy's prefix.
//
// The frame must never emit a key or a value as anything but text, or allow inline scripts and
// styles.
package frame
