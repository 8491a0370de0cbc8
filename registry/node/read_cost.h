// What a read costs a node: the memory of the request, and the work of the
// response.
#ifndef RAREGISTRY_REGISTRY_NODE_READ_COST_H_
#define RAREGISTRY_REGISTRY_NODE_READ_COST_H_

#include <cstdint>
#include <optional>

#include "registry/protocol/reads.h"
#include "registry/state/state_machine.h"

namespace raregistry::registry {

// The bytes that the request has on the heap.
uint64_t HeapBytesOf(const ReadOperation& operation);

// Lowers the page size of a paged read to Limits::page_items.
ReadOperation WithPageOf(uint64_t page_items, ReadOperation operation);

// Whether the response is sure to be cheap and small. This test is cheap too.
bool IsSmallRead(const StateMachine& state, const ReadOperation& operation,
                 uint64_t batch_items);

// The work of passing over the names that have ended and are not freed yet.
// nullopt: they are too many for one turn.
std::optional<uint64_t> WorkOfSkipping(const StateMachine& state,
                                       const ReadOperation& operation,
                                       uint64_t batch_items);

// An estimate of its encoded size.
uint64_t BytesOfResponse(const ReadReply& reply);
// The work of building and encoding a response.
uint64_t WorkOfResponse(const ReadReply& reply);
// The work of a read that its response does not show.
uint64_t WorkOfSearch(const ReadOperation& operation, const ReadReply& reply);

}  // namespace raregistry::registry

#endif  // RAREGISTRY_REGISTRY_NODE_READ_COST_H_
