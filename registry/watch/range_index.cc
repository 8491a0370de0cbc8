#include "registry/watch/range_index.h"

#include "raft/base/digest.h"

namespace raregistry::registry {

RangeIndex::Handle RangeIndex::Add(std::string from, std::string to,
                                   WatchId id) {
  if (unused_.empty()) {
    nodes_.emplace_back();
    unused_.push_back(static_cast<Handle>(nodes_.size()));
  }
  const Handle handle = unused_.back();
  unused_.pop_back();
  at(handle) = {.from = std::move(from),
                .to = std::move(to),
                .id = id,
                .priority = raft::Mix(id.first.value(), id.second),
                .furthest = handle};
  root_ = Insert(root_, handle);
  return handle;
}

void RangeIndex::Remove(Handle handle) {
  root_ = Erase(root_, handle);
  // Assigning an empty string would keep the buffer.
  std::string().swap(at(handle).from);
  std::string().swap(at(handle).to);
  unused_.push_back(handle);
}

RangeIndex::Handle& RangeIndex::LinkToward(Handle parent, Handle node) {
  const int order = at(node).from.compare(at(parent).from);
  const bool before = order != 0 ? order < 0 : at(node).id < at(parent).id;
  return before ? at(parent).left : at(parent).right;
}

RangeIndex::Handle RangeIndex::Insert(Handle tree, Handle node) {
  if (tree == 0) return node;
  Handle& link = LinkToward(tree, node);
  const Handle child = Insert(link, node);
  if (at(child).priority <= at(tree).priority) {
    link = child;
    if (at(at(tree).furthest).to < at(node).to) at(tree).furthest = node;
    return tree;
  }
  Handle& inner = &link == &at(tree).left ? at(child).right : at(child).left;
  link = inner;
  inner = Update(tree);
  return Update(child);
}

RangeIndex::Handle RangeIndex::Erase(Handle tree, Handle node) {
  if (tree == node) return Join(at(node).left, at(node).right);
  Handle& link = LinkToward(tree, node);
  link = Erase(link, node);
  return at(tree).furthest == node ? Update(tree) : tree;
}

RangeIndex::Handle RangeIndex::Join(Handle left, Handle right) {
  if (left == 0 || right == 0) return left + right;
  if (at(left).priority > at(right).priority) {
    at(left).right = Join(at(left).right, right);
    return Update(left);
  }
  at(right).left = Join(left, at(right).left);
  return Update(right);
}

RangeIndex::Handle RangeIndex::Update(Handle tree) {
  Node& node = at(tree);
  node.furthest = tree;
  for (const Handle child : {node.left, node.right}) {
    if (child != 0 && at(node.furthest).to < at(at(child).furthest).to) {
      node.furthest = at(child).furthest;
    }
  }
  return tree;
}

void RangeIndex::FindBelow(Handle tree, std::string_view key, size_t most,
                           std::vector<WatchId>* found) const {
  for (; tree != 0 && key < at(at(tree).furthest).to; tree = at(tree).right) {
    const Node& node = at(tree);
    FindBelow(node.left, key, most, found);
    if (found->size() >= most || key < node.from) return;
    if (key < node.to) found->push_back(node.id);
  }
}

}  // namespace raregistry::registry
