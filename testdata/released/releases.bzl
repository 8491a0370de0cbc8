"""The releases that are kept: commit and sha256 of the unpacked program."""

RELEASES = {
    "bc9533e": "c1baafdb95391e8d3c78f9f11a2a2eee4b366910d87d633f207e78e43e6810bf",
    "fc3cf09": "f2a0e105678d4936374a737ae46122dad3aa38f2b2e2fcdea1cb2b5311efae8c",
    "7cd5b43": "6fc512d21b78c3bf7c29a92f172166ecca7f684da7fa774b6127987589aebee4",
    "ca17524": "1f78a6848b034b2a81786292f94c8ba835b1e8e3ebca44c01e07043da222526e",
    "121344c": "5b2b48015960acd5aa7c223d53269660fec6feb68a9daf72228f3fedfa3d54ea",
    "b94d789": "f10479b712927694e79f4c2107cd71046fc95534192665ab5c7ca8bae1f0e135",
}

# Likewise registryctl, which is linked with the client of its release.
CLIENTS = {
    "bc9533e": "4cbaedcc7e2a608b96c0bc45a43771c2b6447541ffa9508e5ba04774e11123c7",
    "fc3cf09": "4ecce38282967522fbbbbec0eeac481607a4b4c34b819c389db56f0758e1f4d2",
    "7cd5b43": "f40c6e174080ab97a0966fb3b5dfc5c656fd1ebe3c155479aa1147e9d2ec4541",
    "ca17524": "3424c69b6a5212fced634c426aea572967a7174c8cd2e4d46d5877ac5be75730",
    "121344c": "9514c7ce903c4659983d1abee95d80f54ee88bca8a3aac12cff70839b137a38f",
    "b94d789": "f4f1389211cc9ad48513bdd187031e09a3e5ac253d5a97cd70eefe6e1d37be8e",
}
