package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

// Version 11 has introduced nothing yet.
