/** What JSX is compiled to. The build imports it into every file. */
export { Fragment, h } from 'preact';
