// Apogee's paging of responses that grow with a table. Each page is a complete body with some of the rows. Apache's servers
// and earlier versions ignore the request field, and send everything as a last page.

/** Request: FIRST_PAGE, or NEXT_PAGE_FIELD of the previous page. QUERY_NOT_FOUND: start again. */
export const PAGE_FIELD = 'page'
/** An empty value means the same, but signers and binary headers drop empty fields. */
export const FIRST_PAGE = 'first'
/** Response: missing on the last page. It is valid once, for the same user and connection. */
export const NEXT_PAGE_FIELD = 'nextPage'
/** Request codes 21 and 201: the body is a NameList, and the response needs only the rows with these names. */
export const ONLY_LISTED_FIELD = 'onlyListed'
