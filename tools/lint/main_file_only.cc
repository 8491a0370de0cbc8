// A plugin of clang-tidy: its checks look at the file that is linted, and not
// at what that file includes. clang-tidy says nothing about headers in any
// case, but spends two thirds of its time on them.
#include <vector>

#include "clang-tidy/ClangTidyCheck.h"
#include "clang-tidy/ClangTidyModule.h"
#include "clang-tidy/ClangTidyModuleRegistry.h"
#include "clang/AST/ASTContext.h"
#include "clang/ASTMatchers/ASTMatchFinder.h"
#include "clang/ASTMatchers/ASTMatchers.h"
#include "clang/Basic/SourceManager.h"

namespace raregistry::tools {
namespace {

namespace matchers = clang::ast_matchers;
using clang::tidy::ClangTidyCheck;

class MainFileOnly : public ClangTidyCheck {
 public:
  using ClangTidyCheck::ClangTidyCheck;

  // The translation unit is the first thing that is matched. What it consists
  // of is asked for only after that.
  void registerMatchers(matchers::MatchFinder* finder) override {
    finder->addMatcher(matchers::translationUnitDecl(), this);
  }

  void check(const matchers::MatchFinder::MatchResult& result) override {
    const clang::SourceManager& sources = *result.SourceManager;
    std::vector<clang::Decl*> own;
    // Without those of a precompiled header, which would all be read for this.
    for (clang::Decl* decl :
         result.Context->getTranslationUnitDecl()->noload_decls()) {
      // A test is a macro of gtest: what counts is where it is used.
      const auto place = sources.getExpansionLoc(decl->getLocation());
      if (sources.isInMainFile(place)) own.push_back(decl);
    }
    result.Context->setTraversalScope(own);
  }
};

class Module : public clang::tidy::ClangTidyModule {
 public:
  void addCheckFactories(
      clang::tidy::ClangTidyCheckFactories& factories) override {
    factories.registerCheck<MainFileOnly>("raregistry-main-file-only");
  }
};

const clang::tidy::ClangTidyModuleRegistry::Add<Module> kModule("raregistry",
                                                                "");

}  // namespace
}  // namespace raregistry::tools
